package lab

import (
	"errors"
	"fmt"
	"os"
)

// Tap lets a program, such as a virtual machine, take the host's place. The bridge port becomes a tap device, and the
// returned file carries its frames, each with a virtio-net header. Closing the file deletes the tap.
func (p *Port) Tap() (*os.File, error) {
	name := "tap-" + p.link.Name
	var file *os.File
	err := p.lab.Switch.Do(func() (err error) {
		file, err = openTap(name)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("create tap %s: %w", name, err)
	}
	nl := p.lab.Switch.nl
	tap, err := nl.LinkByName(name)
	if err == nil {
		err = errors.Join(nl.LinkSetNoMaster(p.link), nl.LinkSetMaster(tap, p.bridge), nl.LinkSetUp(tap))
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("connect tap %s: %w", name, err), file.Close())
	}
	return file, nil
}
