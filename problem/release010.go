package problem

// Only runs and processes of release 0.1.0 need this file.

// FirstDigest returns the legacy digest of commit a58a892, which also covers the data summary.
func (d *Description) FirstDigest() string {
	legacy := *d
	legacy.Unweighted, legacy.Private, legacy.Content = false, false, ""
	legacy.Saved, legacy.HFConfig, legacy.Warnings = nil, "", nil
	legacy.FrozenDigest, legacy.Order = "", nil
	legacy.Partition, legacy.ClientNames = "", nil
	return legacy.hashJSON()
}
