package web

import (
	"bytes"
	"context"
	"crypto/sha256"
	"embed"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"maragu.dev/gomponents"

	"vipd/cluster/api"
)

//go:embed assets
var assets embed.FS

// pageHandler serves the HTML pages.
type pageHandler struct{ snapshots cache[snapshot] }

func newPageHandler(daemon *api.Client) *pageHandler {
	fetch := func(ctx context.Context, previous snapshot) snapshot { return fetchSnapshot(ctx, daemon, previous) }
	return &pageHandler{snapshots: cache[snapshot]{fetch: fetch}}
}

// serveStatus handles GET /.
func (p *pageHandler) serveStatus(w http.ResponseWriter, r *http.Request) {
	render(w, r, p.statusPage(r).document())
}

// serveContent handles GET /content, with which the script of the status page refreshes it.
func (p *pageHandler) serveContent(w http.ResponseWriter, r *http.Request) {
	render(w, r, p.statusPage(r).content())
}

func (p *pageHandler) statusPage(r *http.Request) statusPage {
	return newStatusPage(p.snapshots.get(r.Context()), r.FormValue("show"))
}

// serveEvent handles GET /event/SEQ.
func (p *pageHandler) serveEvent(w http.ResponseWriter, r *http.Request) {
	seq, err := strconv.ParseUint(r.PathValue("seq"), 10, 64)
	page, found := newEventPage(p.snapshots.get(r.Context()).Events, seq)
	if err != nil || !found {
		http.Error(w, "The history has no such event.", http.StatusNotFound)
		return
	}
	render(w, r, page.document())
}

// serveAsset handles GET /NAME for a file in the directory assets.
func serveAsset(w http.ResponseWriter, r *http.Request) {
	http.ServeFileFS(w, r, assets, "assets"+r.URL.Path)
}

// render responds with a page, or with 304 Not Modified if the browser has it cached.
func render(w http.ResponseWriter, r *http.Request, page gomponents.Node) {
	var b bytes.Buffer
	if err := page.Render(&b); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Cache-Control", "private, no-cache")
	w.Header().Set("ETag", fmt.Sprintf(`"%x"`, sha256.Sum256(b.Bytes())))
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(b.Bytes()))
}
