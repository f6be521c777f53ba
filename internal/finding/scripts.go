package finding

// scriptRules has the findings about the result of a prepared script.
var scriptRules = ruleGroup{rule{}, map[Kind]rule{}}
