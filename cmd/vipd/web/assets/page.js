// Keeps the status page up to date. Without this script, the browser reloads the whole page every few seconds.
"use strict";

const POLL_INTERVAL_MS = 1000;
const FETCH_TIMEOUT_MS = 3000;
const STALE_AFTER_MS = 4000;

const content = document.getElementById("content");
const age = document.getElementById("age");
let lastResponseAt = Date.now();
let shownSections = []; // the HTML of each child of content, as the server sent it

// update replaces only the sections that have changed, so that the visitor can select text in the others.
function update(html) {
  const template = document.createElement("template");
  template.innerHTML = html;
  const elements = [...template.content.children];
  const sections = elements.map((element) => element.outerHTML);
  if (sections.length !== shownSections.length) {
    content.replaceChildren(...elements);
  } else {
    elements.forEach((element, i) => {
      if (sections[i] !== shownSections[i]) replaceSection(content.children[i], element);
    });
  }
  shownSections = sections;
  updateTitle();
  showRelativeTimes();
}

// replaceSection preserves the expanded details, the scroll position and the focus.
function replaceSection(previous, next) {
  const keyOf = (element) => element.getAttribute("href") ?? element.closest("[id]").id;
  const expanded = [...previous.querySelectorAll("details[open]")].map(keyOf);
  const focused = previous.contains(document.activeElement) && keyOf(document.activeElement);
  const scrollLeft = previous.querySelector(".scroll")?.scrollLeft;
  previous.replaceWith(next);
  for (const details of next.querySelectorAll("details")) {
    if (expanded.includes(keyOf(details))) details.open = true;
  }
  if (scrollLeft) next.querySelector(".scroll").scrollLeft = scrollLeft;
  if (focused) {
    const focusable = [...next.querySelectorAll("a, summary, .scroll")];
    focusable.find((element) => keyOf(element) === focused)?.focus({ preventScroll: true });
  }
}

function updateTitle() {
  document.title = content.querySelector("h1").textContent + " – vipd";
}

// showRelativeTimes writes times as "3 min ago". The tooltip has the exact time.
function showRelativeTimes() {
  for (const time of content.querySelectorAll("time")) {
    time.title ||= time.textContent;
    time.textContent = formatAge(Math.max(0, Date.now() - Date.parse(time.dateTime)) / 1000) + " ago";
  }
}

function formatAge(seconds) {
  if (seconds < 60) return `${Math.floor(seconds)} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 48 * 3600) return `${Math.floor(seconds / 3600)} h`;
  return `${Math.floor(seconds / 86400)} days`;
}

// poll fetches the content. The browser revalidates with the last ETag, so unchanged content is not sent again.
async function poll() {
  try {
    const options = { cache: "no-cache", signal: AbortSignal.timeout(FETCH_TIMEOUT_MS) };
    const response = await fetch("content?show=" + content.dataset.show, options);
    const html = await response.text();
    if (response.ok) {
      lastResponseAt = Date.now();
      content.classList.remove("old");
      update(html);
    }
  } catch {
    // showAge tells the visitor when the page is out of date.
  }
  setTimeout(poll, POLL_INTERVAL_MS);
}

// showAge makes sure that a page that gets no updates does not look healthy.
function showAge() {
  const node = content.dataset.node || "this host";
  if (Date.now() - lastResponseAt < STALE_AFTER_MS) {
    const text = content.querySelector("p.stale") ? "" : `As seen by ${node} now`;
    if (age.textContent !== text) age.textContent = text;
  } else if (!content.classList.contains("old")) {
    const since = new Date(lastResponseAt).toLocaleTimeString();
    content.classList.add("old");
    content.querySelector("header").className = "unknown";
    content.querySelector("h1").textContent = `${node} has not responded since ${since}. Open the page of another node.`;
    updateTitle();
    age.textContent = "The information below is out of date.";
    shownSections = []; // The next response replaces everything.
  }
  showRelativeTimes();
}

poll();
showAge();
setInterval(showAge, POLL_INTERVAL_MS);
