package logline

import (
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

func TestAnEventIsFoundWhateverItsMessageSays(t *testing.T) {
	config := zap.NewProductionEncoderConfig()
	for _, encoder := range []zapcore.Encoder{zapcore.NewConsoleEncoder(config), zapcore.NewJSONEncoder(config)} {
		var log strings.Builder
		zap.New(zapcore.NewCore(encoder, zapcore.AddSync(&log), zap.InfoLevel)).Info("any words", RunHasStopped.Field())
		if !RunHasStopped.IsIn(log.String()) || DrainTimedOut.IsIn(log.String()) || WorkerStarts.IsIn(log.String()) {
			t.Errorf("%q must have the one event", log.String())
		}
	}
}
