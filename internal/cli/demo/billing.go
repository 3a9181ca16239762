package demo

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"sync/atomic"
	"time"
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
	url      string
	server   http.Server
	served   chan error
	orders   atomic.Int64
	repaired atomic.Bool // only invalid invoices are still rejected
}

func startBilling(ctx context.Context) (*billing, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	b := &billing{url: "http://" + listener.Addr().String() + "/events", served: make(chan error, 1)}
	b.server.Handler, b.server.ReadHeaderTimeout = b, time.Minute
	go func() { b.served <- b.server.Serve(listener) }()
	return b, nil
}

func (b *billing) stop() {
	_ = b.server.Close() // no request needs to finish
	<-b.served           //nolint:errcheck // http.ErrServerClosed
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
