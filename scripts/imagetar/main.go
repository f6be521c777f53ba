// Command imagetar is the tar of weir's image. It does only what kubectl cp needs to copy files out of a
// pod: tar cf - PATH.
package main

import (
	"archive/tar"
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

func main() {
	if len(os.Args) != 4 || os.Args[1] != "cf" || os.Args[2] != "-" {
		fmt.Fprintln(os.Stderr, "tar: this image has only tar cf - PATH, with which kubectl cp copies files out of a pod")
		os.Exit(2)
	}
	if err := writeArchive(os.Stdout, os.Args[3]); err != nil {
		fmt.Fprintln(os.Stderr, "tar:", err)
		os.Exit(1)
	}
}

// writeArchive writes the folders and regular files under root. kubectl cp would skip links.
func writeArchive(out io.Writer, root string) error {
	archive := tar.NewWriter(out)
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() && !entry.Type().IsRegular() {
			return err
		}
		return addFile(archive, path)
	})
	return cmp.Or(err, archive.Close())
}

func addFile(archive *tar.Writer, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	header, err := tar.FileInfoHeader(info, "")
	if err != nil {
		return err
	}
	header.Name = strings.TrimLeft(filepath.ToSlash(path), "/") // kubectl expects this, as other tars do it
	header.ModTime = header.ModTime.Truncate(time.Second)       // or it would be rounded, possibly into the future
	if err := archive.WriteHeader(header); err != nil || info.IsDir() {
		return err
	}
	_, err = io.CopyN(archive, f, header.Size) // a log may grow meanwhile
	return err
}
