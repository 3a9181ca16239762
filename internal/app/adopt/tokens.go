package adopt

import (
	"regexp"
	"strings"
)

// unknownToken stands for a word outside the vocabulary, which usually names a business concept.
const unknownToken = "?"

// vocabulary maps the words of column names to tokens. The first word of each group is the token.
var vocabulary = synonyms(
	"event evt", "message msg record row", "outbox integration", "domain", "task job command",
	"aggregate agg entity root", "resource object model business biz reference ref related", "source", "target", "stream", "subject",
	"id identifier", "uuid guid uid ulid", "key", "idempotency idempotent idempotence dedup dedupe deduplication",
	"partition partitioning shard sharding ordering segment", "group", "routing route",
	"type", "name", "kind", "class clazz clr", "action operation",
	"payload", "body", "data", "content contents", "value", "args arguments params parameters", "envelope invocation handler",
	"json jsonb serialized raw bytes blob", "text description desc info log", "detail details",
	"header headers", "metadata meta", "properties", "bag", "media mime",
	"topic", "destination dest", "queue", "channel", "exchange", "listener",
	"broker kafka rabbit rabbitmq amqp nats mq bus sqs sns",
	"time at on date datetime timestamp ts dt dtm dttm utc gmt ms millis epoch unix",
	"create created creation insert inserted added reg registered stored saved recorded enqueued",
	"occur occurred occured occurrence raised happened", //nolint:misspell // common in column names
	"status state phase", "is was has been flag yn", "to of for", "by",
	"sent done handled delivered processed published relayed forwarded completed complete exported dispatched transmitted finished finalized produced synced",
	"send handle deliver process publish relay forward export dispatch sync", "sending publishing publication handling transmission",
	"delivery", "processing", "completion finish", "pending unsent unpublished unprocessed undelivered",
	"attempt attempts try tries", "attempted tried", "retry retries retried", "count cnt counter num number no times", "current total",
	"error errors err exception", "fail failed failure failures", "reason cause", "last latest", "next",
	"available visible", "schedule scheduled due", "after from", "until expires expire expiry expiration deadline", "not", "before",
	"delay delayed backoff", "run execute execution executions", "start started", "enqueue",
	"lock locked lease leased", "claim claimed", "owner", "instance", "code", "version optlock",
	// These words belong to no role, so a name that contains one is never a candidate.
	"other max limit update updated modified changed deleted schema hash size trace tracing span context baggage correlation causation tenant result response note comment inbox previous old",
)

func synonyms(groups ...string) map[string]string {
	tokens := map[string]string{}
	for _, group := range groups {
		words := strings.Fields(group)
		for _, word := range words {
			tokens[word] = words[0]
		}
	}
	return tokens
}

var (
	caseBoundary = regexp.MustCompile(`([a-z0-9])([A-Z])`)
	wordPattern  = regexp.MustCompile(`[\pL\d]+`)
)

// tokenize translates a name in any style: sent_at, SentOn and sentdate all give [sent time].
func tokenize(name string, vocabulary map[string]string) (tokens []string) {
	for _, word := range wordPattern.FindAllString(strings.ToLower(caseBoundary.ReplaceAllString(name, "$1 $2")), -1) {
		tokens = append(tokens, segment(word, vocabulary)...)
	}
	return tokens
}

// longestWord exceeds the length of every word in a vocabulary.
const longestWord = 20

// segment splits words that were run together, preferring longer ones.
func segment(word string, vocabulary map[string]string) []string {
	suffixes := map[int][]string{len(word): nil} // tokens by starting position
	for start := len(word) - 1; start >= 0; start-- {
		for end := start + 1; end <= min(len(word), start+longestWord); end++ {
			if rest, ok := suffixes[end]; ok && vocabulary[word[start:end]] != "" {
				suffixes[start] = append([]string{vocabulary[word[start:end]]}, rest...)
			}
		}
	}
	if tokens, ok := suffixes[0]; ok {
		return tokens
	}
	return []string{unknownToken}
}
