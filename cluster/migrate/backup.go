package migrate

import "vipd/cluster/spec"

// ParseBackup decodes a backup file of this or any earlier release. The file name is used only in errors.
func ParseBackup(file string, data []byte) (spec.Backup, error) {
	var old struct {
		spec.Backup
		LastSerial uint64 `json:"last_serial"` // in 8ae3155 and dd323a0d
		LastEpoch  uint64 `json:"last_epoch"`  // in 8ae3155; nothing outside the cluster has seen an epoch
	}
	if err := spec.DecodeBackup(file, data, &old); err != nil {
		return spec.Backup{}, err
	}
	old.LastGeneration = max(old.LastGeneration, old.LastSerial)
	for i := range old.Checks {
		addDefaults(&old.Checks[i])
	}
	return old.Backup, nil
}
