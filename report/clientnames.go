package report

import "fmt"

// nameClient returns a client's number, with its site or user if the data set names one.
func (r ComparedRun) nameClient(client int) string {
	if client >= 0 && client < len(r.clientNames) {
		return fmt.Sprintf("client %d (%.40q)", client, r.clientNames[client])
	}
	return fmt.Sprint("client ", client)
}

// maxNamedClients limits the table of names. summary.json has all.
const maxNamedClients = 200

// clientNamesSection maps the clients' numbers to the sites or users of the data set.
func clientNamesSection(l loadedRun) section {
	var p panel
	names := l.Summary.ClientNames
	if len(names) > maxNamedClients {
		names, p.Note = names[:maxNamedClients], "summary.json has the others."
	}
	for i, name := range names {
		p.Rows = append(p.Rows, labelledValue{Name: fmt.Sprint("client ", i), Value: name})
	}
	return section{ID: "names", Title: "Names of the clients", Panels: []panel{p}}
}
