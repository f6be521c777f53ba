package bundle

import (
	"crypto/rand"
	"io/fs"
	"os"
	"path/filepath"

	"weir/config"
	"weir/internal/safetensors"
	"weir/record"
)

// ResumeModelPath is the name, among a bundle's files, of the model from which a resumed run
// starts.
const ResumeModelPath = "weir-resume/model.safetensors"

// Repack collects the files of a bundle that was unpacked into folder, for a new run with the
// config cfg. If model is not empty, that file is added as the run's problem.start.
func Repack(folder string, cfg config.Config, model string) (b Bundle, err error) {
	root := filepath.Join(folder, FilesFolder)
	rewritePaths(&cfg, func(key, path string) string {
		name, err := filepath.Rel(root, path)
		if key == "problem.start" && path == model && model != "" {
			name = ResumeModelPath
		} else if err != nil || !filepath.IsLocal(name) {
			return path
		}
		b.referencedFiles = append(b.referencedFiles, referencedFile{key, filepath.ToSlash(name)})
		return filepath.Join(FilesFolder, name)
	})
	b.Order.Nonce, b.config = rand.Text(), cfg.Written()
	add := func(name, path string) error {
		info, err := os.Lstat(path)
		if err != nil {
			return err
		}
		f := File{Name: name, Size: info.Size(), sourcePath: path}
		if info.Mode()&fs.ModeSymlink != 0 {
			f.Link, f.Size = true, 0
			f.sourcePath, err = os.Readlink(path)
		}
		b.Files = append(b.Files, f)
		return err
	}
	err = fs.WalkDir(os.DirFS(root), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || name == ResumeModelPath && model != "" {
			return err
		}
		return add(name, filepath.Join(root, name))
	})
	if err == nil && model != "" {
		err = add(ResumeModelPath, model)
	}
	if err != nil {
		return b, err
	}
	return b, checkSizeLimits("the resumed run", b.Files)
}

// ReplaceFiles is Repack with the present files of the folder dir in place of the bundle's.
func ReplaceFiles(folder, dir string, cfg config.Config, model string) (Bundle, error) {
	if model == "" && IsResumed(&cfg, folder) { // the run has made no version since it was resumed
		model = string(cfg.Problem.Start)
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return Bundle{}, err
	}
	rewritePaths(&cfg, func(_, path string) string {
		if name, err := filepath.Rel(filepath.Join(folder, FilesFolder), path); err == nil && filepath.IsLocal(name) && path != model {
			return filepath.Join(dir, name)
		}
		return path
	})
	return PackWithModel(filepath.Join(dir, record.ConfigFile), cfg, model) // only the file's folder counts
}

// IsResumed reports whether the config of a bundle that was unpacked into folder starts from the
// model of an earlier run.
func IsResumed(cfg *config.Config, folder string) bool {
	return string(cfg.Problem.Start) == filepath.Join(folder, FilesFolder, ResumeModelPath)
}

// isResumeModel reports whether a bundle's file is the initial model of a resumed run, which is
// data and needs no review. Only one fixed name qualifies, and only as a valid safetensors file, so
// that problem.start cannot hide a module from the review.
func isResumeModel(cfg *config.Config, folder, name string) bool {
	if name != ResumeModelPath || !IsResumed(cfg, folder) {
		return false
	}
	_, err := safetensors.Open(string(cfg.Problem.Start))
	return err == nil
}
