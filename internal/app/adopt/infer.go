package adopt

import (
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

// inference completes a mapping from the facts, the column names and the evidence.
type inference struct {
	subject
	evidence   *evidence
	picker     *picker
	draft      *draft
	report     *Report
	exclusions []exclusion
	worker     workerNeeds
}

func newInference(r *Report, expectedZone string) *inference {
	e := newEvidence(r.table, &r.Table)
	e.expectedZone = expectedZone
	roles := r.Table
	roles.Where, roles.Order, roles.ClaimOrder, roles.Key, roles.HeaderColumns = "", nil, nil, "", nil // their columns can have another role too
	if typeRole.names(roles.Topic) || aggregateTypeRole.names(roles.Topic) {
		roles.Topic = ""
	}
	roles.OnDelivery, roles.OnFailure = maps.Clone(roles.OnDelivery), nil
	maps.DeleteFunc(roles.OnDelivery, func(name, value string) bool { return value == "NULL" || attemptsRole.names(name) })
	used := namedColumns(&roles)
	for name := range r.facts.Ignored {
		used[name] = true
	}
	return &inference{subject: e.subject, evidence: e, picker: newPicker(e, used), report: r,
		draft: &draft{report: r, facts: &r.facts, reasons: r.facts.clone().Why, considered: map[string][]string{}, routine: map[string]Question{}}}
}

// run infers the roles in an order that lets the most distinctive ones pick their columns first.
func (in *inference) run() {
	t := in.mapping
	for _, q := range in.draft.facts.Questions {
		in.draft.add(q)
	}
	in.inferID()
	in.inferEventID()
	counted := in.table.AutoIncrement()
	for _, name := range counted {
		in.picker.used[name] = true
	}
	in.inferTarget()
	in.inferSubject()
	in.inferPayload()
	in.take("content_type", "", contentTypeRole, ofType(isText))
	in.take("headers", "JSON object of message headers", headersRole, in.picker.asHeaders)
	in.inferTraceContext()
	in.inferCreationTime()
	in.inferState()
	in.inferEntity()
	in.inferRemainingPayload()
	in.inferBinaryContent()
	in.inferLargeObjects()
	// A query sorts a whole batch, so a number that is unique within each key takes precedence.
	if column, why := in.chooseOrder(counted); column != "" && in.draft.open("order") && (len(t.Order) == 0 || in.evidence.uniquePerKey(column) != "") {
		t.Order, in.draft.reasons["order"] = []string{column}, why
	}
	in.takeWritten("version", "optimistic lock; the relay increments it with each update", versionRole, func(c rowstore.Column) bool {
		return isNumber(c) && !strings.HasPrefix(plain(c.Name), "event") && !strings.HasPrefix(plain(c.Name), "message")
	})
	in.inferFailedStatus()
	in.keepFinishedRows()
	if in.report.HasMessages() || in.report.Tasks {
		in.askForDelivered()
	}
	in.inferTimes()
	in.report.Columns = accountForColumns(in.evidence, in.draft, in.worker.wanted)
	in.inferFallbackZone()
	in.inferUnordered()
	in.askForOrder()
	in.askForFrom()
	in.draft.sortQuestions()
	in.countExcluded()
	in.report.Assumptions = in.assumptions()
	in.inferTaskEnd()
	in.planChanges()
	in.inferTextZone()
	in.inferDiscarded()
	in.askForUnusedColumns()
}

// set maps a key that names a column, unless the key is known or the value is empty.
func (in *inference) set(key, value, why string) {
	if value != "" && in.draft.open(key) {
		*settingOf(key).column(in.mapping) = value
		in.picker.used[value] = true
		in.draft.explain(key, why)
	}
}

// take maps the best column for a role that the relay only reads.
func (in *inference) take(key, why string, r role, weigh weigher) {
	if !in.draft.open(key) {
		return
	}
	read := func(c rowstore.Column) int {
		if key != "created_at" && !in.draft.facts.selects(c.Name) {
			return contradicts
		}
		return weigh(c)
	}
	if c := in.picker.pick(r, read); c != nil {
		in.set(key, c.Name, r.qualify(c.Name, why))
	}
}

func (in *inference) inferID() {
	id, why := chooseID(in.table.Columns)
	in.set("id", id, why)
}

// chooseID returns the column that identifies a row, and why.
func chooseID(columns []rowstore.Column) (name, why string) {
	keys := 0
	for _, c := range columns {
		if c.Key {
			keys++
		}
	}
	// A part of a composite key, such as a tenant, can be equal in many rows.
	for _, rule := range []struct {
		why   string
		match func(rowstore.Column) bool
	}{
		{"primary key", func(c rowstore.Column) bool { return c.Key && keys == 1 }},
		{"part of the primary key", func(c rowstore.Column) bool { return c.Key && c.Unique && plain(c.Name) == "id" }},
		{"unique and NOT NULL", func(c rowstore.Column) bool { return c.Unique && !c.Null && (isNumber(c) || isID(c)) }},
		{"part of the primary key", func(c rowstore.Column) bool { return c.Key && plain(c.Name) == "id" }},
		{"part of the primary key", func(c rowstore.Column) bool { return c.Key }},
	} {
		if i := slices.IndexFunc(columns, rule.match); i >= 0 {
			return columns[i].Name, rule.why + " (" + columns[i].Type + ")"
		}
	}
	for _, name := range []string{"id", "eventid", "messageid"} {
		if i := slices.IndexFunc(columns, func(c rowstore.Column) bool { return plain(c.Name) == name }); i >= 0 {
			return columns[i].Name, "the table has no primary key; this column needs a unique index"
		}
	}
	return "", ""
}

func (in *inference) inferEventID() {
	const why = "consumers use it to detect duplicates"
	t := in.mapping
	in.take("event_id", why, eventIDRole, in.picker.asEventID)
	if t.EventID == "" && isNumber(in.table.Column(t.ID)) {
		in.take("event_id", why, idempotencyRole, ofType(func(c rowstore.Column) bool { return c.Unique && isID(c) }))
	}
}

func (in *inference) inferCreationTime() {
	if in.take("created_at", "", createdRole, in.picker.asCreationTime); in.mapping.CreatedAt != "" || !in.draft.open("created_at") {
		return
	}
	// Some libraries regard an event as sent once the application has stored it.
	onInsert := func(c rowstore.Column) bool { return in.table.CanHoldTime(c) && !c.Null }
	if c := in.picker.find(onInsert, "publicationdate", "senttime"); c != nil {
		in.set("created_at", c.Name, "")
	}
}

// inferState maps the columns that record the progress of delivery.
func (in *inference) inferState() {
	t := in.mapping
	content := *t
	content.OnDelivery, content.OnFailure, content.ClaimOrder = nil, nil, nil // they can reset or sort by a column that has one of these roles
	mapped := mappedColumns(&content, in.table.Columns)
	for _, c := range in.table.Columns {
		in.picker.used[c.Name] = in.picker.used[c.Name] || mapped[c.Name] || c.Generated // the relay writes the following roles
	}
	status := &statusInference{subject: in.subject, evidence: in.evidence, picker: in.picker, draft: in.draft}
	in.inferDeliveryTime(status.run())
	in.inferRunningStatus()
	in.takeWritten("attempts", "the relay writes the attempt count", attemptsRole, isNumber)
	delivered := in.evidence.deliveredRows()
	if in.report.marksClaims() && strings.Contains(plain(t.Attempts), "attempt") && delivered.CountSet(t.Attempts) == len(delivered) && in.draft.open("attempts_count") {
		t.AttemptsCount = "claims"
		in.draft.explain("attempts_count", "assumes that every attempt is counted; use failures if only failed attempts are")
	}
	in.takeWritten("error", "the relay writes the last delivery error", errorRole, isText)
	const retry = "the relay writes the time of the next retry"
	if in.takeWritten("next_attempt", retry, nextAttemptRole, in.table.CanHoldTime); t.NextAttempt == "" && t.Attempts != "" {
		in.takeWritten("next_attempt", retry, availableRole, func(c rowstore.Column) bool {
			placeholders := countPlaceholders(delivered, c) > 0 && countPlaceholders(in.evidence.pendingRows(), c) > 0
			return !placeholders && (in.table.CanHoldTime(c) && plain(c.Name) == "runat" || in.picker.isRetryTime(c))
		})
	}
	in.inferDueTime()
	if in.report.marksClaims() {
		in.dropUnfitOwner()
		in.takeWritten("claimed_by", "the relay writes its lease id when it claims a row", claimedByRole, isText)
		in.takeWritten("claimed_at", "the relay writes the claim time", claimedAtRole, in.table.CanHoldTime)
	}
	in.inferExcept(t.Status != nil && t.Status.Failed != "" && !status.failedAssumed)
	status.askForHiddenState()
}

func (in *inference) inferExcept(statusFails bool) {
	if !in.draft.open("except") {
		return
	}
	for _, x := range findExclusions(in.picker, statusFails, in.report.marksClaims() || slices.ContainsFunc(in.mapping.AlsoPending, IsClaimedStatus)) {
		if in.replaceMark(x) {
			continue
		}
		// A publisher can leave a lock or a failure mark set, and still retry the row.
		transient := x.claim || nameHas(x.Name, "fail") && in.evidence.needsConfirmation()
		untested := slices.Contains(in.draft.facts.Partial, "except") // by the publisher's query
		if (transient || untested) && x.usable() && !in.draft.facts.Exact {
			in.draft.doubtful = append(in.draft.doubtful, x)
			continue
		}
		if in.exclusions = append(in.exclusions, x); x.usable() {
			in.mapping.Except = append(in.mapping.Except, x.Name)
			in.draft.explain("except."+x.Name, x.why)
		}
	}
}
