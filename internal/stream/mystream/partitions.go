package mystream

import (
	"context"
	"database/sql"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// partitioning describes the range partitions of outbox_events, which only an operator creates.
type partitioning struct {
	partitions []store.Partition
	end        time.Time // the last upper bound, if the ranges are of created_at
}

func (h Health) readPartitions(ctx context.Context) (p partitioning, err error) {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	from := ""
	err = h.db.Rows(ctx, func(r *sql.Rows) error {
		part := store.Partition{From: from}
		var expression string
		if err := r.Scan(&part.Name, &expression, &part.To, &part.Rows, &part.Bytes); err != nil {
			return err
		}
		switch seconds, err := strconv.ParseInt(part.To, 10, 64); {
		case part.To == "MAXVALUE":
			part.To = ""
		case err == nil && strings.Contains(strings.ToLower(expression), "unix_timestamp"): // the only function of a TIMESTAMP that MySQL accepts
			p.end = time.Unix(seconds, 0).UTC()
			part.To = p.end.Format(time.RFC3339)
		}
		p.partitions, from = append(p.partitions, part), part.To
		return nil
	}, `select partition_name, max(partition_expression), max(partition_description),
			cast(coalesce(sum(table_rows), 0) as signed), cast(coalesce(sum(data_length + index_length), 0) as signed)
		from information_schema.partitions
		where table_schema = database() and table_name = 'outbox_events' and partition_method like 'RANGE%'
		group by partition_name, partition_ordinal_position order by partition_ordinal_position`)
	return p, h.db.Explain(err)
}

// ListPartitions implements store.PartitionLister.
func (h Health) ListPartitions(ctx context.Context) ([]store.Partition, error) {
	p, err := h.readPartitions(ctx)
	return p.partitions, err
}

// PartitionsEnd implements store.TimePartitioner. A MAXVALUE partition does not count.
func (h Health) PartitionsEnd(ctx context.Context) (time.Time, error) {
	p, err := h.readPartitions(ctx)
	return p.end, err
}

func (h Health) checkPartitions(ctx context.Context) ([]store.Finding, error) {
	p, err := h.readPartitions(ctx)
	if len(p.partitions) == 0 {
		return nil, err
	}
	return []store.Finding{{Code: "partitions-unmanaged", Message: "cleanup does not create or drop the partitions of outbox_events in the stream layout",
		Fix: "create partitions with another tool, and drop only those that retention has emptied"}}, err
}
