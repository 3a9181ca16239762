package messages

// Kind is the part of a message that differs.
type Kind string

// The kinds of difference, in the order of a report.
const (
	Unsendable Kind = "unsendable" // the relay would mark the row as FAILED
	Filtered   Kind = "filtered"   // the publisher sent a row that the destination's match excludes
	Missing    Kind = "missing"    // the message was found neither on the mapped target nor elsewhere
	Target     Kind = "target"     // the message is on another target
	Partition  Kind = "partition"
	Key        Kind = "key"
	Body       Kind = "body"
	BodyBytes  Kind = "body-bytes" // the bodies are equal as JSON, but not byte for byte
	Header     Kind = "header"
)

// Report is the result of a Comparison.
type Report struct {
	// Compared is the number of rows whose message was found, and Agreed the number of those
	// without a difference.
	Compared, Agreed int
	// Excluded is the number of rows that the destination's match excludes, and for which no
	// message was found.
	Excluded int
	// Read is the number of messages that were read from the broker.
	Read int
	// Found has the Record.Row of each row whose message was found.
	Found []string

	// Sequences has those rows by key, in the order in which their messages arrived.
	Sequences [][]string

	// Ambiguous is the number of compared rows whose message cannot be told apart from another row's.
	Ambiguous int

	Differences []Difference

	// Counted means that the Comparison had a window. Unexplained then has the messages on the mapped
	// targets that belong to no row, and Copies those that repeat a row's body on another target.
	Counted             bool
	Unexplained, Copies Surplus

	// AddedHeaders are the headers that only Outrider sends. They are not differences.
	AddedHeaders []string
	// IgnoredHeaders are the publisher's headers that matched Options.IgnoreHeaders.
	IgnoredHeaders []string
	// Notes are sentences that describe what limited the search for missing messages, or what consumers must expect.
	Notes []string
}

// OK reports whether at least one message was compared and nothing differed.
func (r *Report) OK() bool { return r.Compared > 0 && len(r.Differences) == 0 }

// Surplus describes messages that the mapping would not send.
type Surplus struct {
	Messages int
	// Position locates one of them. Row is the row that it copies, and Excerpt can contain payload data.
	Position, Row, Excerpt string
}

// Difference is one way in which the messages of one or more rows differ.
type Difference struct {
	Kind Kind
	// Header is the name of the header, for the kind Header.
	Header string
	// Rows is the number of rows that have this difference.
	Rows int

	// Row is the ID of one such row, and Position locates its message, if that was found.
	Row, Position string
	// Mapping and Publisher are short, printable excerpts of what each sends for that row.
	// They can contain payload data.
	Mapping, Publisher string

	Fix Fix
}

// Fix is the change that removes a difference.
type Fix struct {
	// Key is a key of the source, such as table.key, a key of the destination, such as to or
	// kafka.partitioner, or IgnoreFlag.
	Key string
	// Value is the YAML value that reproduces the compared messages. It is empty if the evidence
	// shows none. For table.header_columns, it is one element of the list.
	Value string
	// Advice is an optional explanation, without a final period.
	Advice string
}

func (f *Fix) addAdvice(advice string) {
	if f.Advice != "" {
		f.Advice += "; "
	}
	f.Advice += advice
}

// IgnoreFlag is the command-line flag that sets Options.IgnoreHeaders.
const IgnoreFlag = "--ignore-header"
