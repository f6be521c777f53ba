// Package record writes and reads run folders, the files that a run leaves on disk.
//
//	config.yaml        the resolved configuration, enough to reproduce the run
//	versions.csv       a row for every committed version (VersionRow)
//	updates.csv        a row for every update that reached the coordinator (UpdateRow)
//	summary.json       the result (Summary), written at the end
//	model.safetensors  the final model: its tensors by name (Model)
//	report.html        a page that package report generates from the files above
//
// Create starts a folder and Reopen resumes writing to it. Open reads a folder, even that of a
// killed run. docs/record.md describes every file and column.
package record
