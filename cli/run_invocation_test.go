package cli

import (
	"os"
	"strings"
	"testing"
)

func TestTheRecordedCommandHasNoValueOfSetupOrEnv(t *testing.T) {
	args := []string{
		"run", "--setup", "login secret", "--setup=login secret", "--env", "A=secret=", "--env=B=secret", "--secret", "C", "--",
		"python", "my train.py", "--env", "CartPole",
	}
	const want = "weir run --setup ... --setup=... --env A=... --env=B=... --secret C -- python 'my train.py' --env CartPole"
	if got := formatInvocation(args); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestAMisspeltScriptIsFoundBeforeTheLaunch(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("train.py", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for command, isRefused := range map[string]bool{
		"python trian.py": true, "python3 train.py": false, "python ./trian.py": false, "python finetune_remote.py": false,
		"python train2.py": false, "python -m trian": false, "echo trian.py": false,
	} {
		err := (&runCmd{Command: strings.Fields(command), Copy: []string{"../train2.py"}}).checkScriptExists()
		if (err != nil) != isRefused || isRefused && !strings.Contains(err.Error(), "did you mean train.py") {
			t.Errorf("%s: %v", command, err)
		}
	}
}
