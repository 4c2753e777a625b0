// Keeps the page up to date. Without this script the browser reloads it.
"use strict";

const content = document.getElementById("content");
const age = document.getElementById("age");
let heard = Date.now();
let last;

// Only parts that changed are replaced, so that text can be selected meanwhile. What the visitor has opened stays open.
let parts = [];
function replace(html) {
  const next = document.createElement("template");
  next.innerHTML = html;
  const texts = [...next.content.children].map((e) => e.outerHTML);
  if (texts.length !== parts.length) content.replaceChildren(...next.content.children);
  else [...next.content.children].forEach((e, i) => { if (texts[i] !== parts[i]) renew(content.children[i], e); });
  parts = texts;
  document.title = content.querySelector("h1").textContent + " – vipd";
  relative();
}

function renew(old, now) {
  const key = (e) => e.getAttribute("href") ?? e.closest("[id]").id;
  const open = [...old.querySelectorAll("details[open]")].map(key);
  const focus = old.contains(document.activeElement) && key(document.activeElement);
  const scrolled = old.querySelector(".scroll")?.scrollLeft;
  old.replaceWith(now);
  for (const e of now.querySelectorAll("details")) if (open.includes(key(e))) e.open = true;
  if (scrolled) now.querySelector(".scroll").scrollLeft = scrolled;
  if (focus) [...now.querySelectorAll("a, summary, .scroll")].find((e) => key(e) === focus)?.focus({ preventScroll: true });
}

// Times are easier to read as "3 min ago"; the tooltip has the exact time.
function relative() {
  for (const t of content.querySelectorAll("time")) {
    const s = Math.max(0, (Date.now() - Date.parse(t.dateTime)) / 1000);
    t.title ||= t.textContent;
    t.textContent = s < 60 ? `${Math.floor(s)} s ago` : s < 3600 ? `${Math.floor(s / 60)} min ago` : s < 172800 ? `${Math.floor(s / 3600)} h ago` : `${Math.floor(s / 86400)} days ago`;
  }
}

// The browser revalidates with the last ETag, so unchanged content is not sent again.
async function ask() {
  try {
    const answer = await fetch("content?show=" + content.dataset.show, { cache: "no-cache", signal: AbortSignal.timeout(3000) });
    const html = await answer.text();
    if (answer.ok) {
      heard = Date.now();
      content.classList.remove("old");
      if (html !== last) replace(html);
      last = html;
    }
  } catch {} // showAge says how old the page is
  setTimeout(ask, 1000);
}

// A page that gets no updates must not look healthy.
function showAge() {
  const node = content.dataset.node || "this host";
  if (Date.now() - heard < 4000) {
    const text = content.querySelector("p.stale") ? "" : `As seen by ${node} now`;
    if (age.textContent !== text) age.textContent = text;
  } else if (!content.classList.contains("old")) {
    content.classList.add("old");
    content.querySelector("header").className = "unknown";
    content.querySelector("h1").textContent = `${node} has not responded since ${new Date(heard).toLocaleTimeString()}. Open the page of another node.`;
    document.title = content.querySelector("h1").textContent;
    age.textContent = "The information below is out of date.";
    parts = last = []; // all is replaced by the next answer
  }
  relative();
}

ask();
showAge();
setInterval(showAge, 1000);
