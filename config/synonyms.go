package config

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"weir/internal/near"
)

// synonyms maps keys to the names that papers and other frameworks use for them. A synonym is not
// accepted as a key: the error for it suggests the real one. An underscore also matches a dot, so
// server_lr covers server.lr.
var synonyms = map[string]string{
	"local.batch":         "batch batch_size batchsize local_batch_size train_batch_size per_device_train_batch_size",
	"local.lr":            "lr learning_rate client_lr local_lr client_learning_rate",
	"local.epochs":        "epochs num_epochs local_epochs num_train_epochs",
	"local.steps":         "local_steps num_steps max_steps",
	"local.weight_decay":  "weight_decay wd",
	"local.clip":          "gradient_clipping grad_clip clip_grad_norm max_grad_norm",
	"local.prox":          "fedprox proximal_mu",
	"local.schedule":      "lr_schedule lr_scheduler",
	"outer.lr":            "server_lr server_learning_rate outer_lr outer_learning_rate",
	"outer.kind":          "server_optimizer outer_optimizer",
	"outer.momentum":      "server_momentum",
	"stop.versions":       "rounds num_rounds max_rounds server_rounds num_server_rounds",
	"stop.rounds":         "rounds_per_client rounds_per_site",
	"stop.steps":          "total_steps num_training_steps max_iters",
	"stop.patience":       "patience early_stopping early_stopping_patience",
	"clients.count":       "num_clients n_clients num_supernodes",
	"clients.concurrency": "clients_per_round cohort_size fraction_fit fraction_train",
	"clients.minimum":     "min_available_clients",
	"selection.kind":      "client_sampling client_selection",
	"aggregate.kind":      "strategy aggregator aggregation",
	"aggregate.size":      "buffer_size",
	"compress.kind":       "compression quantization sparsification",
	"compress.feedback":   "error_feedback",
	"problem.partition":   "non_iid partitioner",
	"problem.start":       "initial_parameters warm_start",
	"evaluate.every":      "eval_every eval_steps",
	"seed":                "random_seed",
}

var synonymSeparators = strings.NewReplacer(".", "_", "-", "_")

// keyForSynonym returns the key of s that an unknown key is a synonym of, or "" if there is none.
// It tries the whole key first, so that server.lr is outer.lr, and then its last part.
func (s schema) keyForSynonym(unknown string) string {
	lookup := func(name string) string {
		name = synonymSeparators.Replace(strings.ToLower(name))
		for key, names := range synonyms {
			if slices.Contains(strings.Fields(names), name) && s.has(key) {
				return key
			}
		}
		return ""
	}
	section := parentKey(unknown)
	if key := lookup(unknown); key != "" || section == "" {
		return key
	}
	name := strings.TrimPrefix(unknown[len(section):], ".")
	if meant, ok := near.Closest(section, s.keysIn("")); ok && s.has(meant+"."+name) {
		return "" // a misspelt section, such as outr.lr
	}
	return lookup(name)
}

// containsSynonym reports whether an unknown section, which is no synonym itself, has a key that is
// one. The error is then more helpful for that key: server: {lr: 1} is reported as server.lr.
func (s schema) containsSynonym(section string, value setting) bool {
	if value.node == nil || value.node.Kind != yaml.MappingNode || s.keyForSynonym(section) != "" {
		return false
	}
	for i := 0; i < len(value.node.Content); i += 2 {
		if s.keyForSynonym(section+"."+value.node.Content[i].Value) != "" {
			return true
		}
	}
	return false
}
