// Package remote finds a submitted run by its address, such as team:17, and downloads its record, its
// model and its logs from the service.
package remote
