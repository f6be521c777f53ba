package config

import (
	"slices"

	"weir/schedule"
)

// listOverrideWarnings returns a warning for each --set flag that achieves less than it seems to.
func (c Config) listOverrideWarnings() (warnings []error) {
	if c.origin == nil {
		return nil
	}
	given := c.origin.explicitSettings
	if given["stop.versions"].setFlagArgument != "" { // a file that trains beyond its own schedule means to
		warnings = slices.Concat(
			c.checkScheduleLength("local.schedule", c.Local.Schedule), c.checkScheduleLength("outer.schedule", c.Outer.Schedule))
	}
	for _, key := range freeFormSections() {
		if own := given[key]; own.setFlagArgument == key+"={}" && len(own.node.Content) > 0 {
			warnings = append(warnings, c.Fault(key, "removes nothing, since --set adds to this section: delete its keys in the file"))
		}
	}
	return warnings
}

// checkScheduleLength warns if stop.versions lies beyond the end of a cosine schedule.
func (c Config) checkScheduleLength(key string, s schedule.Config) []error {
	cosine, isCosine := s.Rule.(schedule.Cosine)
	end := s.Warmup + cosine.Versions
	if !isCosine || cosine.End == 1 || c.Stop.Versions <= end {
		return nil
	}
	return []error{c.Fault("stop.versions", "%s ends at version %d, so later versions train at %.3g%% of the learning rate "+
		"(a new run can raise %[1]s.versions, and take a trained model as problem.start)", key, end, 100*cosine.End)}
}
