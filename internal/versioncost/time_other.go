//go:build !unix

package versioncost

import "time"

func readCPUTime() time.Duration { return 0 }
