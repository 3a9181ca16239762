package grants

// scheduleTable holds the recurring tasks. A role that writes it can enqueue tasks, so operators only read it.
const scheduleTable = "outbox_task_schedules"

func (p *plan) declareSchedules() {
	if p.Features[Tasks] {
		p.onTables(readWrite, scheduleTable)
	}
}

func (p *plan) runSchedules() {
	p.onTables(readWrite, scheduleTable)
	p.onTables("insert", "outbox_tasks")
}
