package config

import (
	"math"
	"strconv"
)

// Only runs that release 0.1.0 began need this file.

// parseScalarFirstRelease converts an unquoted scalar as release 0.1.0 did.
func parseScalarFirstRelease(text string) any {
	if parseScalar(text) == nil {
		return nil
	}
	if v, err := strconv.ParseInt(text, 10, 64); err == nil {
		return v
	}
	if v, err := strconv.ParseFloat(text, 64); err == nil && !math.IsNaN(v) && !math.IsInf(v, 0) {
		return v
	}
	if text == "true" || text == "false" {
		return text == "true"
	}
	return text
}
