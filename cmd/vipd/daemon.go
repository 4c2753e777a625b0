package main

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"vipd/bond"
	"vipd/cluster"
	"vipd/cluster/api"
	"vipd/cluster/core"
	"vipd/cluster/core/membership"
	"vipd/cluster/platform"
	"vipd/cluster/script"
	"vipd/cluster/status/metrics"
	"vipd/cluster/unit"
	"vipd/cmd/vipd/nodefile"
	"vipd/storage"
	"vipd/vip/realtime"
)

// tokenVariable is the environment variable that may hold a join token. Unlike the command line, the environment is not
// visible to other users.
const tokenVariable = "VIPD_TOKEN"

// daemon ties the cluster node to the process: the node file, signals, systemd, scripts and the HTTP listener.
type daemon struct {
	flags   flags
	log     *slog.Logger
	level   *slog.LevelVar
	systemd *notifier
	scripts *script.Helper
	units   *unit.Systemd
	alarms  alarms // tell the process behind scripts when the lease ends
	will    platform.Will
	node    *cluster.Node
	http    *httpProcess  // nil if the node file configures no HTTP listener
	ready   chan struct{} // closed when the node has started

	mu      sync.Mutex    // serializes reloads
	running nodefile.File // the settings in effect
}

// serve runs the daemon until ctx is done. It first locks the data directory, which keeps out a second daemon. Then it
// creates the bonds, which may carry the node's address, and finally it starts the node.
func serve(ctx context.Context, f flags, stderr io.Writer) error {
	hangup := make(chan os.Signal, 1)
	signal.Notify(hangup, syscall.SIGHUP) // This comes first, so that an early SIGHUP does not kill the daemon.
	defer signal.Stop(hangup)
	// The daemon must survive the exit of whatever reads its log. SIGPIPE is caught rather than ignored, because
	// scripts would inherit an ignored signal.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	file, err := f.loadNodeFile()
	if err != nil {
		return err
	}
	logOutput := startAsyncWriter(stderr)
	defer logOutput.close()
	level := &slog.LevelVar{}
	_ = level.UnmarshalText([]byte(file.Log.Level)) // Load has validated the level.
	journal := isJournal(stderr)
	logger := newLogger(file.Log, level, logOutput, journal)
	if file.Realtime {
		if err := realtime.Become(); errors.Is(err, realtime.ErrNoBudget) {
			logger.Info("not using real-time scheduling", "reason", err)
		} else if err != nil {
			logger.Warn("this node may lose its lease while the host is busy", "error", err)
		}
	}
	if err := lockExecutable(); err != nil && !file.Witness { // A witness is expected to lack the privilege.
		logger.Warn("cannot lock the daemon in memory; this node may lose its lease under memory pressure",
			"error", err, "remedy", "set LimitMEMLOCK=64M in the unit, or use `docker run --ulimit memlock=67108864`")
	}
	policy, err := scriptPolicy(file)
	if err != nil {
		return err
	}
	access, err := file.Access()
	if err != nil {
		return err
	}
	alarms, err := newAlarms()
	if err != nil {
		return err
	}
	defer alarms.close()
	dir, err := storage.Open(file.DataDir)
	if err != nil {
		return err
	}
	will, closeWill := openWill(file, logger)
	defer closeWill()
	d := &daemon{
		will:    will,
		flags:   f,
		level:   level,
		alarms:  alarms,
		running: file,
		ready:   make(chan struct{}),
	}
	links := bond.NewMonitor(logger, bond.HostLinks)
	links.UseStore(bond.Store{Dir: file.DataDir})
	err = links.Build(ctx, file.Bonds)
	if err == nil {
		file, err = keepName(file, dir, logger)
	}
	if err == nil {
		file, err = nodefile.Resolve(file)
	}
	if err != nil {
		return errors.Join(err, dir.Close())
	}
	d.log = logger
	if !journal { // The journal records the host name itself.
		d.log = logger.With("node", file.Node)
	}
	d.scripts = script.NewHelper(policy, helperCommand(alarms, file), d.log)
	d.units = unit.NewSystemd(d.scripts, file.Services)
	d.systemd = &notifier{log: d.log}
	options := d.options(file, access, dir, links)
	dir.OnSync(options.Counters.DiskSynced)
	d.node = cluster.New(options)
	if file.HTTP.Listen.IsValid() {
		d.http, err = newHTTPProcess(file, d.node.Handlers, d.log)
		if err != nil {
			return errors.Join(err, dir.Close())
		}
	}
	err = d.run(ctx, hangup)
	d.log.Info("stopped")
	return errors.Join(err, dir.Close())
}

// isReplaced reports whether the file of this program has been unlinked, as an upgrade does.
func isReplaced() bool {
	path, _ := os.Readlink("/proc/self/exe")
	return strings.HasSuffix(path, " (deleted)")
}

// keepName fills in the member's stored name if the node file sets none. A node cannot be renamed, so this lets the
// daemon start after the host name has changed.
func keepName(file nodefile.File, dir *storage.Dir, log *slog.Logger) (nodefile.File, error) {
	if file.Node != "" {
		return file, nil
	}
	id, member, err := dir.Identity()
	if err != nil || !member {
		return file, err
	}
	file.Node = id.Node
	if host, _ := os.Hostname(); host != id.Node && !strings.HasPrefix(host, id.Node+".") {
		log.Warn("the host name has changed; the node keeps its name", "host", host, "node", id.Node,
			"remedy", "set `node: "+id.Node+"` in the node file, or run `vipctl leave` and join again under the new name")
	}
	return file, nil
}

func (d *daemon) options(
	file nodefile.File, access api.Access, dir *storage.Dir, links *bond.Monitor,
) cluster.Options {
	kernel := platform.HostKernel(d.log)
	if file.Witness {
		kernel = platform.Unprivileged(kernel)
	}
	var systemd platform.Systemd = platform.NoUnits{}
	var permits platform.Permits = platform.NoUnits{}
	if script.RunsUnderSystemd() && !file.Witness {
		systemd, permits = d.units, unit.PermitDir
	}
	var listen netip.Addr
	var alsoListen []netip.Addr
	if len(file.Listen) > 0 {
		listen, alsoListen = file.Listen[0], file.Listen[1:]
	}
	return cluster.Options{
		Options: core.Options{
			Name:         file.Node,
			Listen:       listen,
			AlsoListen:   alsoListen,
			GossipPort:   file.GossipPort,
			ClusterPort:  file.ClusterPort,
			Labels:       file.Labels,
			Fence:        file.Fence == nodefile.FenceNFTables,
			Witness:      file.Witness,
			Programs:     d.scripts,
			Systemd:      systemd,
			Permits:      permits,
			Dir:          dir,
			Logger:       d.log,
			Version:      version,
			Clock:        platform.HostClock(),
			Alarms:       platform.Alarms{Scripts: d.alarms.scripts, Addresses: d.alarms.addresses},
			Network:      platform.HostNetwork(d.log),
			Kernel:       kernel,
			RuntimeStore: runtimeStoreOf(file),
			Will:         d.will,
		},
		IsReplaced:   isReplaced,
		Advertise:    file.AdvertisedAt(),
		Socket:       func() (net.Listener, error) { return api.Listen(file.Socket, access) },
		Access:       access,
		Links:        links,
		IsBooting:    isBooting,
		ScriptDigest: d.scripts.Digest,
		Counters:     metrics.NewCounters(),
		Bonds: func() ([]bond.Config, error) {
			current, err := d.flags.loadNodeFile()
			return current.Bonds, err
		},
		Bootstrap: func(ctx context.Context) (membership.BootstrapConfig, error) {
			current, err := d.flags.loadNodeFile()
			if err != nil {
				return membership.BootstrapConfig{}, err
			}
			c, err := current.Cluster.Bootstrap(ctx)
			c.Token = os.Getenv(tokenVariable)
			return c, err
		},
		Reload: d.reload,
		Ready: func() {
			status := d.node.Describe()
			d.log.Info("ready", "version", version, "status", status, "socket", file.Socket)
			d.systemd.ready(status)
			close(d.ready)
		},
	}
}

// runtimeStoreOf returns where a voter saves its promises for the next process of the same boot: in a file beside the
// socket.
//
// If the socket is inside the data directory, nothing is saved. A restored backup from the same boot could bring back
// an outdated file, and the voter would then promise an address twice.
func runtimeStoreOf(file nodefile.File) platform.RuntimeStore {
	if hasSocketInDataDir(file) {
		return platform.DiscardStore()
	}
	return platform.FileStore(file.Socket + ".promises")
}

func hasSocketInDataDir(file nodefile.File) bool {
	path, err := filepath.Rel(file.DataDir, file.Socket)
	return err == nil && filepath.IsLocal(path)
}

// run runs the node until ctx is done. The helpers outlive ctx, because the node needs them while it hands over its
// groups.
func (d *daemon) run(ctx context.Context, hangup <-chan os.Signal) error {
	helperCtx, stopHelpers := context.WithCancel(context.WithoutCancel(ctx))
	var helpers sync.WaitGroup
	if !d.running.Witness { // A witness has neither scripts nor addresses.
		helpers.Go(func() { d.scripts.Run(helperCtx) })
	}
	helpers.Go(func() { d.reloadOnHangup(helperCtx, hangup) })
	if os.Getenv("NOTIFY_SOCKET") != "" {
		helpers.Go(func() { d.systemd.run(helperCtx, d.node) })
	}
	if d.http != nil {
		helpers.Go(func() { d.http.run(helperCtx) })
	}
	helpers.Go(func() { d.announceStop(ctx, helperCtx.Done()) })

	err := d.node.Run(ctx)
	stopHelpers()
	helpers.Wait()
	d.systemd.stopped(err)
	return err
}

// announceStop tells the service manager when ctx is done. It says nothing if the node has ended for another reason.
func (d *daemon) announceStop(ctx context.Context, nodeEnded <-chan struct{}) {
	select {
	case <-ctx.Done():
	case <-nodeEnded:
	}
	if ctx.Err() != nil {
		d.systemd.stopping()
	}
}

// reloadOnHangup reloads the node file after each SIGHUP, until ctx is done.
func (d *daemon) reloadOnHangup(ctx context.Context, hangup <-chan os.Signal) {
	// A reload ends by telling systemd that the daemon is ready, so it must wait until that is true.
	select {
	case <-d.ready:
	case <-ctx.Done():
		return
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-hangup:
			if _, err := d.reload(ctx, func(string) {}); err == nil { // reload logs its own errors.
				d.node.NoteSignal("reload")
			}
		}
	}
}

// bootMarker exists until systemd has started the host's services; see vipd-handover.service.
const bootMarker = "/run/vipd-booting"

func isBooting() bool {
	_, err := os.Lstat(bootMarker)
	return err == nil
}
