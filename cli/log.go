package cli

import (
	"io"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"weir/cli/internal/display"
	"weir/internal/capacity"
	"weir/internal/finding"
	"weir/internal/supervise"
	"weir/worker"
)

// logFlags are the flags of the commands that write a log.
type logFlags struct {
	LogLevel string `enum:"debug,info,warn,error," default:"" placeholder:"LEVEL" help:"Minimum log level: debug, info, warn or error (default: warn on a terminal, info elsewhere)."`
}

// newLogger returns the logger of a long-running process, which writes text or JSON.
func (f logFlags) newLogger(out io.Writer, asJSON bool) *zap.Logger {
	level := zapcore.InfoLevel
	encoding := zap.NewProductionEncoderConfig()
	encoding.EncodeTime = zapcore.RFC3339NanoTimeEncoder
	encoder := zapcore.NewConsoleEncoder(encoding)
	switch {
	case asJSON:
		encoder = zapcore.NewJSONEncoder(encoding)
	case display.IsTerminal(out):
		level = zapcore.WarnLevel
	}
	if f.LogLevel != "" {
		level, _ = zapcore.ParseLevel(f.LogLevel) //nolint:errcheck // the flag's enum allows only valid levels
	}
	return zap.New(zapcore.NewTee(
		zapcore.NewCore(encoder, zapcore.Lock(zapcore.AddSync(out)), level),
		supervisorEventCore{max(level, zapcore.WarnLevel), supervise.Report},
	))
}

// supervisorEventCore is a zapcore.Core that reports the log entries that a supervisor acts on as
// structured events: findings, the errors of a trainer, what a large run needs, and errors caused by a full disk.
type supervisorEventCore struct {
	zapcore.LevelEnabler
	reportEvent func(supervise.Event)
}

// With implements zapcore.Core. Events need none of a logger's context fields.
func (c supervisorEventCore) With([]zapcore.Field) zapcore.Core { return c }

// Check implements zapcore.Core.
func (c supervisorEventCore) Check(entry zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if c.Enabled(entry.Level) {
		return checked.AddCore(entry, c)
	}
	return checked
}

// Write implements zapcore.Core.
func (c supervisorEventCore) Write(entry zapcore.Entry, fields []zapcore.Field) error {
	var cause error
	var found *finding.Finding
	for _, f := range fields {
		if err, ok := f.Interface.(error); ok && f.Type == zapcore.ErrorType {
			cause = err
		}
		if label, ok := f.Interface.(finding.Label); ok {
			found = &label.Finding
		}
	}
	if found != nil {
		c.reportEvent(supervise.Event{Kind: supervise.Found, Message: entry.Message, Finding: found})
	} else if entry.LoggerName == worker.TrainerLogName {
		e := supervise.Event{Kind: supervise.TrainerError, Message: entry.Message}
		if cause != nil {
			e.Error = cause.Error()
		}
		c.reportEvent(e)
	}
	if entry.LoggerName == capacity.LogName {
		c.reportEvent(supervise.Event{Kind: supervise.Capacity, Message: entry.Message})
	}
	if supervise.IsDiskFull(cause) {
		c.reportEvent(supervise.Event{Kind: supervise.DiskFull})
	}
	return nil
}

// Sync implements zapcore.Core.
func (supervisorEventCore) Sync() error { return nil }
