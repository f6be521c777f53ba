package cli

import (
	"io"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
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
	case isTerminal(out):
		level = zapcore.WarnLevel
	}
	if f.LogLevel != "" {
		level, _ = zapcore.ParseLevel(f.LogLevel) //nolint:errcheck // the flag's enum allows only valid levels
	}
	return zap.New(zapcore.NewCore(encoder, zapcore.Lock(zapcore.AddSync(out)), level))
}
