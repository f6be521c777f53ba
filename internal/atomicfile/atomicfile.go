// Package atomicfile replaces files atomically: after a crash a file is complete or absent.
package atomicfile

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// Write replaces the file at path with the output of write, using a temporary file in the same
// folder that is synced and renamed. The old file stays until the new one is complete. Once Write
// has returned, the new file survives a power failure.
func Write(path string, write func(io.Writer) error) error {
	if err := replaceFile(path, write, (*os.File).Sync); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// Copy is Write with the content of another file. It creates the folders of the copy with folderMode.
func Copy(from, to string, folderMode os.FileMode) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	if err := os.MkdirAll(filepath.Dir(to), folderMode); err != nil {
		return err
	}
	return Write(to, func(out io.Writer) error {
		_, err := io.Copy(out, in)
		return err
	})
}

// SyncDir syncs a folder, so that created, renamed and removed files survive a crash of the
// machine.
func SyncDir(dir string) error {
	if runtime.GOOS == "windows" { // Windows cannot sync a folder, and journals these changes
		return nil
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// WriteNoSync is like Write without the syncs, for files that are written often. The file survives
// a crash of the process, but a power failure may corrupt it. Overwriting in place would be faster,
// but ext4 soon flushes a file that is renamed over another, and not a file that is overwritten.
func WriteNoSync(path string, write func(io.Writer) error) error {
	return replaceFile(path, write, func(*os.File) error { return nil })
}

// bytesWriter returns a function that writes b.
func bytesWriter(b []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(b)
		return err
	}
}

// tempSuffix is the suffix of temporary files. No other file has it.
const tempSuffix = ".weir-new"

// RemoveTempFiles removes the temporary files that a killed process has left in dir. No process may
// be writing there.
func RemoveTempFiles(dir string) error {
	files, err := os.ReadDir(dir)
	for _, f := range files {
		if strings.HasPrefix(f.Name(), ".") && strings.HasSuffix(f.Name(), tempSuffix) {
			err = errors.Join(err, os.Remove(filepath.Join(dir, f.Name())))
		}
	}
	return err
}

func replaceFile(path string, write func(io.Writer) error, sync func(*os.File) error) error {
	return replaceFileWith(path, func(f *os.File) error {
		out := bufio.NewWriterSize(f, 1<<16)
		err := write(out)
		if err == nil {
			err = out.Flush()
		}
		if err == nil {
			err = sync(f)
		}
		return err
	})
}

// replaceFileWith has fill write a temporary file, and renames that file to path.
func replaceFileWith(path string, fill func(*os.File) error) error {
	// os.CreateTemp would use the mode 0600, but the umask should decide who may read the file.
	// The name lacks the file's own, which may already be as long as the file system allows.
	name := fmt.Sprintf(".%016x%s", rand.Uint64(), tempSuffix)
	f, err := os.OpenFile(filepath.Join(filepath.Dir(path), name), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return err
	}
	return installTempFile(f, path, fill(f))
}

// installTempFile closes f, and renames it to path. It removes f instead after an error, such as err of its writer.
func installTempFile(f *os.File, path string, err error) error {
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

// WriteBytes is like Write, with the content given as bytes.
func WriteBytes(path string, b []byte) error { return Write(path, bytesWriter(b)) }

// WriteBytesNoSync is like WriteNoSync, with the content given as bytes.
func WriteBytesNoSync(path string, b []byte) error { return WriteNoSync(path, bytesWriter(b)) }

// WriteSecretNoSync is like WriteBytesNoSync, for a file that no other user may ever have open.
func WriteSecretNoSync(path string, b []byte) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".*"+tempSuffix)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	return installTempFile(f, path, err)
}
