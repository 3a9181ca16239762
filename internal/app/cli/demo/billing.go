package demo

import (
	"encoding/json"
	"net/http"
	"sync/atomic"
)

// flakyEvery is the number of orders for each temporary error of the billing service.
const flakyEvery = 400

// invoice is the payload of the events that the billing service can reject.
type invoice struct {
	Invoice  string `json:"invoice"`
	Region   string `json:"region"`
	Total    string `json:"total"`
	Currency string `json:"currency"`
}

// billing is a webhook receiver with faults, which gives the console failures to show.
// The ledger does not count its deliveries.
type billing struct {
	server
	orders   atomic.Int64
	repaired atomic.Bool // only invalid invoices are still rejected
}

func newBilling() *billing {
	b := &billing{}
	b.handler = b
	return b
}

func (b *billing) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var in invoice
	switch err := json.NewDecoder(r.Body).Decode(&in); {
	case err != nil:
		http.Error(w, err.Error(), http.StatusBadRequest)
	case in.Invoice == "": // an order
		if b.orders.Add(1)%flakyEvery == 0 {
			http.Error(w, "deadlock detected", http.StatusInternalServerError)
		}
	case in.Currency == "":
		http.Error(w, "currency is required", http.StatusUnprocessableEntity)
	case b.repaired.Load():
	case in.Region == "EU":
		http.Error(w, "tax rates are missing", http.StatusFailedDependency)
	default:
		http.Error(w, "the period is closed", http.StatusConflict)
	}
}
