// Package runfolder creates, locks, resumes and relocates the folder of a run on this machine, and
// simulates a run into it.
package runfolder
