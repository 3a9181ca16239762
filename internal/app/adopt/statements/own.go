package statements

import (
	"regexp"
	"strings"
)

var (
	// noise is what differs between the normal forms of PostgreSQL, MySQL and MariaDB.
	noise     = regexp.MustCompile("[\"` ]")
	parameter = regexp.MustCompile(`\$\d+`)

	// ownForms match Outrider's statements in lower case, without spaces and quotes. The servers do
	// not record which program ran a statement, and MySQL removes comments.
	ownForms = regexp.MustCompile(strings.Join([]string{
		`outbox_(?:row|task)_|outrider_|asrow_id,`,                                              // its tables and aliases
		`^select.*from\(select.*\)(?:s|head|sample|branch|merged)(?:$|where|group|order)`,       // samples and merged batches
		`notisfinite\(|timestampdiff\(microsecond,|octet_length\(|^select\w+,\?,|^selectsubstr`, // records
		`hashtextextended\(|sha2\(concat_ws\(|=any\(\(select\?::|forceindex\(primary`,           // guarded updates
		`statement_timestamp\(\)\+\?\*interval|utc_timestamp\(\?\)\+interval-?\?microsecond`,
		`^select(?:min|max)\(\w+\)from[\w.]+$|where\?=\?(?:$|orderby)`,  // probes
		`^select[^.*]+from[\w.]+(?:where.*)?orderby\w+\.`,               // columns that are qualified in ORDER BY, but not in the select list
		`^select(?:max\()?casewhen|^select\?from.*limit\?$|pg_typeof\(`, // counts by state, and checks of SQL in a mapping
		`^select\(casewhen|^select\(select\?unionallselect\?from`,       // assertions in a batch
	}, "|"))
)

// isOwn reports whether a normalized statement has one of the forms that Outrider writes.
func isOwn(text string) bool {
	return ownForms.MatchString(strings.ToLower(parameter.ReplaceAllString(noise.ReplaceAllString(text, ""), "?")))
}
