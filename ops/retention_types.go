package ops

import (
	"time"

	"github.com/outrider-dev/outrider/store"
)

// CleanupRequest selects the cleanup jobs of a source.
type CleanupRequest struct {
	// Table names one job, such as "inbox_events". Default: all of RetentionStatus.Tables.
	Table string `json:"table,omitempty"`
	// Reason is recorded by PauseCleanup and ResumeCleanup.
	Reason string `json:"reason,omitempty"`
}

// CleanupHistoryRequest selects the runs of a cleanup job.
type CleanupHistoryRequest struct {
	// Table names the job. Default: the Service's table.
	Table string `json:"table,omitempty"`
	// Limit is the most runs to return. Default: 10. The last 1,000 are kept.
	Limit int `json:"limit,omitempty"`
	// Before is CleanupHistory.Next of the previous page.
	Before string `json:"before,omitempty"`
}

// CleanupHistory is a job and its latest runs, newest first.
type CleanupHistory struct {
	Job  CleanupJob   `json:"job"`
	Runs []CleanupRun `json:"runs"`
	// Next is set if there are older runs.
	Next string `json:"next,omitempty"`
}

// CleanupChange is the result of a pause or a resume. It embeds the job of the requested table or,
// if the request names none, of the Service's table.
type CleanupChange struct {
	CleanupJob
	// Jobs has each job that the request covered.
	Jobs []CleanupJob `json:"jobs"`
}

// CleanupPause is one operator's request to pause a job.
type CleanupPause struct {
	By     string    `json:"by"`
	At     time.Time `json:"at"`
	Reason string    `json:"reason,omitempty"`
}

// CleanupJob is the JSON form of a job's Status.
type CleanupJob struct {
	Source          string    `json:"source"`
	Table           string    `json:"table"`
	Paused          bool      `json:"paused"`
	PausedAt        time.Time `json:"paused_at,omitzero"`
	PausedBy        string    `json:"paused_by,omitempty"`
	PauseReason     string    `json:"pause_reason,omitempty"`
	Owner           string    `json:"owner,omitempty"`
	LastCompletedAt time.Time `json:"last_completed_at,omitzero"`
	LastVerifiedAt  time.Time `json:"last_verified_at,omitzero"`
	ArchiveError    string    `json:"archive_error,omitempty"`
	// Pauses has each pause since the last resume, oldest first. PausedAt, PausedBy and PauseReason describe one of them.
	Pauses []CleanupPause `json:"pauses,omitempty"`
	// Lifted has the pauses that ResumeCleanup has ended.
	Lifted []CleanupPause `json:"lifted,omitempty"`
	// Blackout is the window that currently prevents runs, if this process has the table's policy.
	Blackout string `json:"blackout,omitempty"`
	// Warning is set by PauseCleanup and ResumeCleanup if the protection of the archives has not followed the change.
	// It has the next step.
	Warning string `json:"warning,omitempty"`
}

// CleanupRun is the JSON form of a Run.
type CleanupRun struct {
	Source      string    `json:"source"`
	Table       string    `json:"table"`
	ID          string    `json:"id,omitempty"`
	Owner       string    `json:"owner"`
	Manual      bool      `json:"manual"`
	DryRun      bool      `json:"dry_run"`
	Resumed     bool      `json:"resumed"`
	StartedAt   time.Time `json:"started_at"`
	FinishedAt  time.Time `json:"finished_at,omitzero"`
	Outcome     Outcome   `json:"outcome"`
	Error       string    `json:"error,omitempty"`
	Deleted     int64     `json:"deleted"`
	Partitions  int64     `json:"partitions"`
	Archived    int64     `json:"archived"`
	Erased      int64     `json:"erased"`
	Trimmed     int64     `json:"trimmed"`
	Needed      int64     `json:"needed"`
	Skipped     int64     `json:"skipped"`
	LastArchive string    `json:"last_archive,omitempty"`
	Kept        string    `json:"kept,omitempty"`
	// ArchivesRemoved counts the expired archives that the run removed.
	ArchivesRemoved int64 `json:"archives_removed,omitempty"`
	// ArchivesAbsent counts further expired archives, which the storage no longer listed.
	ArchivesAbsent int64 `json:"archives_absent,omitempty"`
	// ArchivesKept says why data of removed archives remains.
	ArchivesKept string `json:"archives_kept,omitempty"`
	// Released describes the protection records that `cleanup run --release` has ended. The history omits it.
	Released string `json:"released,omitempty"`
}

// RetentionRequest is the request of Retention.RetentionStatus. It has no options.
type RetentionRequest struct{}

// RetentionStatus describes how a table is cleaned up.
type RetentionStatus struct {
	// Policy is nil if none is configured, or if this process has no configuration.
	Policy *RetentionPolicy `json:"policy,omitempty"`
	// PolicyUnknown reports that this process has no configuration.
	PolicyUnknown bool `json:"policy_unknown,omitempty"`
	// Job is nil if the ops tables are missing.
	Job        *CleanupJob       `json:"job,omitempty"`
	Partitions []store.Partition `json:"partitions"`
	// Tables names the tables of the source, which a pause or a resume covers by default.
	Tables []string `json:"tables,omitempty"`
}

// RetentionPolicy is the JSON form of a Policy. A period of 0 means forever.
type RetentionPolicy struct {
	PublishedSeconds float64 `json:"published_seconds"`
	DiscardedSeconds float64 `json:"discarded_seconds"`
	PayloadsSeconds  float64 `json:"payloads_seconds"`
	IntervalSeconds  float64 `json:"interval_seconds"`
	BatchSize        int     `json:"batch_size"`
	BusyPercent      int     `json:"busy_percent"`
	// Blackouts have the form "Mon,Tue 09:00-18:00 UTC".
	Blackouts  []string `json:"blackouts"`
	InBlackout bool     `json:"in_blackout"`
	// Archived reports whether events are archived before they are deleted.
	Archived bool `json:"archived"`
	// ArchiveKeepSeconds is how long archives are kept.
	ArchiveKeepSeconds float64 `json:"archive_keep_seconds,omitempty"`
}

// ArchivesRequest selects a page of archives.
type ArchivesRequest struct {
	// Since (inclusive) and Until (exclusive) select by the creation times of the events. They are times,
	// dates or ages such as "2h". Until an archive's range is recorded, it counts toward Total and Limit.
	Since string `json:"since,omitempty"`
	Until string `json:"until,omitempty"`
	// Before is ArchivePage.Next of the previous page.
	Before string `json:"before,omitempty"`
	// Limit is the page size. Default: 20. Maximum: 1,000.
	Limit int `json:"limit,omitempty"`
}

// ArchivePage lists archives, newest first.
type ArchivePage struct {
	// Configured is false if the Service has no archive.
	Configured bool          `json:"configured"`
	Archives   []ArchiveInfo `json:"archives"`
	Total      int           `json:"total"`
	// Missing is how many of Total are recorded, and neither stored nor expired.
	Missing int    `json:"missing,omitempty"`
	Next    string `json:"next,omitempty"`
}

// ArchiveInfo is an archive's manifest. If that is unreadable, only Name and Error are set.
type ArchiveInfo struct {
	Name         string       `json:"name"`
	Version      int          `json:"version,omitempty"`
	Source       string       `json:"source,omitempty"`
	Format       string       `json:"format,omitempty"`
	ArchivedAt   time.Time    `json:"archived_at,omitzero"`
	Bytes        int64        `json:"bytes"`
	SHA256       string       `json:"sha256,omitempty"`
	Events       int64        `json:"events"`
	EventsSHA256 string       `json:"events_sha256,omitempty"`
	Rows         ArchiveRange `json:"row_ids,omitzero"`
	IDs          ArchiveRange `json:"ids,omitzero"`
	Created      ArchiveRange `json:"created_at,omitzero"`
	// Record is recorded, not_recorded, missing or expired.
	Record ArchiveRecordState `json:"record,omitempty"`
	Error  string             `json:"error,omitempty"`
}

// ArchiveRange has the least and the greatest value of a field in an archive.
type ArchiveRange struct {
	Min string `json:"min"`
	Max string `json:"max"`
}
