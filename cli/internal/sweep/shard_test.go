package sweep

import (
	"slices"
	"testing"
)

func FuzzShardsPartitionTheRuns(f *testing.F) {
	for _, text := range []string{"0/1", "3/4", "4/4", "-1/2", "1/0", "/", "1/2/3", "0/99"} {
		f.Add(text, uint8(12), uint8(3))
	}
	f.Add("1/3", uint8(2), uint8(5)) // --over seed=1,2 leaves fewer runs than seeds
	f.Fuzz(func(t *testing.T, text string, runs, seeds uint8) {
		s, err := ParseShard(text)
		if err != nil || text == "" || seeds == 0 || s.count > 1000 {
			return
		}
		if s.index < 0 || s.index >= s.count {
			t.Fatalf("%q is accepted as %+v", text, s)
		}
		var all []int
		for index := range s.count {
			own := Shard{index, s.count}.SelectRuns(int(runs), int(seeds))
			if extra := len(own) - int(runs)/s.count; extra < 0 || extra > 1 {
				t.Errorf("shard %d/%d has %d of %d runs", index, s.count, len(own), runs)
			}
			all = append(all, own...)
		}
		if slices.Sort(all); !slices.Equal(all, Shard{}.SelectRuns(int(runs), int(seeds))) {
			t.Errorf("%d shards of %d runs have %v", s.count, runs, all)
		}
	})
}

func TestShardsMixTheConfigs(t *testing.T) {
	// With two configs, the even runs are those of the first.
	if got := (Shard{0, 2}).SelectRuns(8, 4); !slices.Equal(got, []int{0, 1, 4, 5}) {
		t.Errorf("the first of two shards has the runs %v", got)
	}
}
