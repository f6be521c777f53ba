package kubernetes

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.yaml.in/yaml/v4"

	"weir/cli/internal/launch"
)

// ParsePodPatch reads the part of a pod that a user adds to every pod of a launch.
func ParsePodPatch(text string) (patch map[string]any, err error) {
	if err := yaml.Unmarshal([]byte(text), &patch); err != nil {
		return nil, err
	}
	delete(patch, "apiVersion")
	delete(patch, "kind")
	for _, key := range launch.ListSortedKeys(patch) {
		if _, isObject := patch[key].(object); !isObject || key != "metadata" && key != "spec" {
			return nil, fmt.Errorf("%s: a patch has the sections metadata and spec, as a pod has", key)
		}
	}
	spec, _ := patch["spec"].(object)
	if value, isSet := spec["containers"]; isSet && (len(listValues(value)) != 1 || findByName(listValues(value), mainContainer) != 0) {
		return nil, errors.New("spec.containers: must list one container, with name: " + mainContainer +
			"; a sidecar belongs in initContainers")
	}
	return patch, nil
}

// applyPodPatch returns a pod's template with the patch. What the patch says of the main container also
// holds for weir's init containers, since quotas and policies judge every container.
func applyPodPatch(template, patch object) object {
	own, _ := template["spec"].(object)
	spec, _ := patch["spec"].(object)
	for _, value := range listValues(spec["containers"]) {
		container, _ := value.(object)
		shared := object{}
		for _, key := range []string{"resources", "env", "envFrom", "volumeMounts", "securityContext", "imagePullPolicy", "image"} {
			if v, isSet := container[key]; isSet {
				shared[key] = v
			}
		}
		inits, _ := own["initContainers"].([]object)
		for i := range inits {
			inits[i] = mergeObjects(inits[i], shared)
		}
	}
	labels, _ := template["metadata"].(object)
	return mergeObjects(mergeObjects(template, patch), object{"metadata": labels}) // the commands find pods by weir's labels
}

// mergeObjects changes neither argument. A null removes a field. An item of a list is merged into the
// item of the same name, or else appended.
func mergeObjects(base, patch object) object {
	merged := object{}
	maps.Copy(merged, base)
	for key, value := range patch {
		switch value := value.(type) {
		case nil:
			delete(merged, key)
		case object:
			inner, _ := base[key].(object)
			merged[key] = mergeObjects(inner, value)
		case []any:
			merged[key] = mergeLists(listValues(base[key]), value, key != "volumeMounts") // a volume may have several mounts
		default:
			merged[key] = value
		}
	}
	return merged
}

func mergeLists(base, patch []any, isNameUnique bool) []any {
	merged := slices.Clone(base)
	for _, value := range patch {
		item, _ := value.(object)
		name, _ := item["name"].(string)
		if i := findByName(base, name); i >= 0 && isNameUnique {
			old, _ := base[i].(object)
			merged[i] = mergeObjects(old, item)
		} else {
			merged = append(merged, value)
		}
	}
	return merged
}

func findByName(list []any, name string) int {
	return slices.IndexFunc(list, func(value any) bool {
		item, _ := value.(object)
		return item["name"] == name
	})
}

// listValues returns the items of a list that was parsed or built.
func listValues(list any) (values []any) {
	switch list := list.(type) {
	case []any:
		return list
	case []object:
		for _, item := range list {
			values = append(values, item)
		}
	case []string:
		for _, item := range list {
			values = append(values, item)
		}
	}
	return values
}
