// Package measure calibrates a timing model of the clients' machines from recorded runs. It uses
// the model to predict other runs on the same machines, and for hyperparameter search.
package measure
