package cli

import (
	"os"
	"slices"
	"strings"
)

// tokenVariables are those from which common libraries take their credentials.
var tokenVariables = []string{
	"HF_TOKEN", "HUGGING_FACE_HUB_TOKEN", "WANDB_API_KEY", "COMET_API_KEY", "NEPTUNE_API_TOKEN",
	"MLFLOW_TRACKING_TOKEN", "MLFLOW_TRACKING_USERNAME", "MLFLOW_TRACKING_PASSWORD", "CLEARML_API_ACCESS_KEY", "CLEARML_API_SECRET_KEY",
	"KAGGLE_USERNAME", "KAGGLE_KEY", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN",
}

// adviseOnTokens says how to pass the tokens that are set here and that no flag mentions, or returns "".
func (f shellFlags) adviseOnTokens() string {
	flags := strings.Join(slices.Concat(f.Secret, f.Env, f.Setup), " ")
	unsent := slices.DeleteFunc(slices.Clone(tokenVariables), func(name string) bool {
		return os.Getenv(name) == "" || strings.Contains(flags, name)
	})
	if len(unsent) == 0 {
		return ""
	}
	return "the machines get no variable of this shell: if the script needs " + strings.Join(unsent, " or ") +
		", add --secret " + strings.Join(unsent, " --secret ")
}
