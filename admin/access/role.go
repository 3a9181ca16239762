// Package access describes who may use the admin API and the console.
package access

import "slices"

// Role is a set of permitted actions. Each role includes the roles before it.
type Role string

// The roles, from least to most privileged.
const (
	Viewer   Role = "viewer"   // reads everything except payloads
	Operator Role = "operator" // retries, skips, runs operations and pauses destinations
	Approver Role = "approver" // approves the operations of other principals
	Admin    Role = "admin"    // reloads the configuration, pauses cleanup and views payloads
)

// Roles returns all roles, from least to most privileged.
func Roles() []Role { return []Role{Viewer, Operator, Approver, Admin} }

// Valid reports whether r is one of the four roles.
func (r Role) Valid() bool { return slices.Contains(Roles(), r) }

// Includes reports whether r permits all that other does. It is false if either is invalid.
func (r Role) Includes(other Role) bool {
	return other.Valid() && slices.Index(Roles(), r) >= slices.Index(Roles(), other)
}

// Principal is an authenticated person or program.
type Principal struct {
	// Name appears in the audit log. Use one name for all of a person's credentials,
	// because approval requires a different name.
	Name string `json:"name"`
	Role Role   `json:"role"`
	// Payloads permits viewing payloads. The Admin role implies it.
	Payloads bool `json:"payloads"`
}

// Can reports whether the principal's role includes the given role.
func (p Principal) Can(role Role) bool { return p.Role.Includes(role) }
