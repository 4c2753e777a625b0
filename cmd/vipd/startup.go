package main

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"vipd/bond"
	"vipd/cluster"
	"vipd/cluster/api"
	"vipd/cluster/machine"
	"vipd/cluster/member"
	"vipd/cluster/membership"
	"vipd/cluster/script"
	"vipd/cmd/vipd/nodefile"
	"vipd/storage"
	"vipd/vip/realtime"
)

// tokenVariable is the environment variable with the token of a cluster that this host joins by itself. Other users cannot read it, unlike
// the command line.
const tokenVariable = "VIPD_TOKEN"

// serve runs the daemon. It first opens the data directory, which prevents a second daemon, then creates the bonds,
// which may have the node's address, and finally starts the node.
func serve(ctx context.Context, config string, file nodefile.File, stderr io.Writer) error {
	hangup := make(chan os.Signal, 1)
	signal.Notify(hangup, syscall.SIGHUP) // from now on, SIGHUP does not end the daemon
	defer signal.Stop(hangup)
	// If the program that reads the log has ended, writing fails with SIGPIPE. That must not end the daemon. Ignoring the
	// signal would also work, but scripts would inherit that.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	lines := startLineWriter(stderr)
	defer lines.close()
	level := &slog.LevelVar{}
	_ = level.UnmarshalText([]byte(file.Log.Level)) // which was checked
	journal := toJournal(stderr)
	logger := newLogger(file.Log, level, lines, journal)
	if file.Realtime {
		if err := realtime.Become(); err != nil {
			logger.Warn("this node may lose its lease while the host is busy", "error", err)
		}
	}
	if err := lockExecutable(); err != nil && !file.Witness { // A witness is expected to lack the privilege.
		logger.Warn("cannot lock the daemon in memory; this node may lose its lease under memory pressure",
			"error", err, "remedy", "set LimitMEMLOCK=64M in the unit, or use `docker run --ulimit memlock=67108864`")
	}
	scripts, err := scriptsOf(file)
	if err != nil {
		return err
	}
	access, err := file.Access()
	if err != nil {
		return err
	}
	dir, err := storage.Open(file.DataDir)
	if err != nil {
		return err
	}
	r := &reloader{path: config, level: level, programs: script.NewRunner(scripts), running: file, ready: make(chan struct{})}
	host := bond.NewMonitor(logger, bond.HostLinks)
	host.UseStore(bond.Store{Dir: file.DataDir})
	err = host.Build(ctx, file.Bonds)
	if err == nil {
		file, err = keepName(file, dir, logger)
	}
	if err == nil {
		file, err = nodefile.Resolve(file)
	}
	if err != nil {
		return errors.Join(err, dir.Close())
	}
	r.log = logger
	if !journal { // the journal has the host's name
		r.log = logger.With("node", file.Node)
	}
	r.service = &service{log: r.log}
	options := r.options(file, access, dir, host)
	dir.OnSync(options.Counters.DiskSynced)
	r.node = cluster.New(options)
	if file.HTTP.Listen.IsValid() {
		if r.web, err = newWebProcess(file, r.node.Handlers, r.programs, r.log); err != nil {
			return errors.Join(err, dir.Close())
		}
	}
	err = r.run(ctx, hangup)
	r.log.Info("stopped")
	return errors.Join(err, dir.Close())
}

// keepName returns a node file with the member's current name, if the file has none and the host was renamed. A node
// cannot be renamed, and a host that refused to start because of its new name would not help anyone.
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
		log.Warn("the host's name differs from the node's name, which does not change", "host", host, "node", id.Node,
			"remedy", "set `node: "+id.Node+"` in the node file, or let the node leave the cluster and join again with the new name")
	}
	return file, nil
}

func (r *reloader) options(file nodefile.File, access api.Access, dir *storage.Dir, host *bond.Monitor) cluster.Options {
	kernel := machine.HostKernel(r.log)
	if file.Witness {
		kernel = machine.Unprivileged(kernel)
	}
	return cluster.Options{
		Name:        file.Node,
		Listen:      file.Listen,
		Advertise:   file.AdvertisedAt(),
		GossipPort:  file.GossipPort,
		ClusterPort: file.ClusterPort,
		Socket:      func() (net.Listener, error) { return api.Listen(file.Socket, access) },
		Access:      access,
		Labels:      file.Labels,
		Witness:     file.Witness,
		Fence:       file.Fence == nodefile.FenceNFTables,
		Programs:    r.programs,
		Dir:         dir,
		Logger:      r.log,
		Version:     version,
		Clock:       machine.HostClock(),
		Network:     machine.HostNetwork(r.log),
		Kernel:      kernel,
		Memory:      memoryOf(file),
		Links:       host,
		Counters:    member.NewCounters(),
		Bonds: func() ([]bond.Config, error) {
			written, err := nodefile.Load(r.path)
			return written.Bonds, err
		},
		Bootstrap: func(ctx context.Context) (membership.BootstrapConfig, error) {
			written, err := nodefile.Load(r.path)
			if err != nil {
				return membership.BootstrapConfig{}, err
			}
			c, err := written.Cluster.Bootstrap(ctx)
			c.Token = os.Getenv(tokenVariable)
			return c, err
		},
		Reload: r.reload,
		Ready: func() {
			status := r.node.Describe()
			r.log.Info("ready", "version", version, "status", status, "socket", file.Socket)
			r.service.ready(status)
			close(r.ready)
		},
	}
}

// memoryOf returns what keeps a voter's promises for the next process of the same boot: a file beside the socket. In the data directory it
// could come from a backup that was made in the same boot, and the voter would promise an address twice. So there is none then.
func memoryOf(file nodefile.File) machine.RuntimeStore {
	if path, err := filepath.Rel(file.DataDir, file.Socket); err == nil && filepath.IsLocal(path) {
		return machine.DiscardStore()
	}
	return machine.FileStore(file.Socket + ".promises")
}

func (r *reloader) run(ctx context.Context, hangup <-chan os.Signal) error {
	beside, end := context.WithCancel(context.WithoutCancel(ctx))
	var parts sync.WaitGroup
	parts.Go(func() { r.programs.Run(beside) })
	if os.Getenv("NOTIFY_SOCKET") != "" {
		parts.Go(func() { r.service.feed(beside, r.node) })
	}
	if r.web != nil {
		parts.Go(func() { r.web.run(beside) })
	}
	parts.Go(func() {
		select {
		case <-r.ready: // required because a reload ends by reporting that the daemon is ready
		case <-beside.Done():
			return
		}
		for {
			select {
			case <-beside.Done():
				return
			case <-hangup:
				if _, err := r.reload(beside, func(string) {}); err == nil { // otherwise reload has logged the error
					r.node.NoteSignal("reload")
				}
			}
		}
	})
	defer context.AfterFunc(ctx, r.service.stopping)()
	err := r.node.Run(ctx)
	end()
	parts.Wait()
	r.service.ended(err)
	return err
}
