package cause

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/outrider-dev/outrider/internal/testkit"
)

var (
	pythonFrames = "Traceback (most recent call last):\n" + strings.Repeat("  File \"/app/billing/tasks.py\", line 41, in charge\n    client.post(url, json=body)\n", 7)
	javaFrames   = strings.Repeat("\n\tat com.example.billing.ChargeService.charge(ChargeService.java:88)", 8)
)

func TestGroupSeparatesCodes(t *testing.T) {
	t.Parallel()
	for _, c := range [][3]string{
		{"Request failed with status code %s", "401", "404"},
		{`the endpoint returned 422 Unprocessable Entity: {"code":%s,"message":"Invalid number","status":400}`, "21211", "21610"},
		{`{\"error\": {\"code\": \"%s\"}}`, "card_declined", "expired_card"},
		{`{"errorCode":"%s"}`, "A1001", "A1002"},
		{`{"id":"%s"}`, "not_found", "forbidden"},
		{"the endpoint returned %s", "520", "521"},
		{"HTTP %s error: Unable to create record", "400", "429"},
		{"HTTP Error %s: rejected", "401", "403"},
		{"HTTP/1.1 %s ", "502", "503"},
		{"Twilio error %s: cannot send", "21211", "21610"},
		{"Error code: %s - {'error': 'no'}", "401", "429"},
		{"%s Client Error: for url: https://api.example.com/v1/x", "401", "404"},
		{"the handler threw an exception: %s {\"type\":\"error\"}", "429", "529"},
		{"feign.FeignException: [%s] during [POST] to [http://billing/charge]", "409", "410"},
		{"Response status code does not indicate success: %s.", "401 (Unauthorized)", "403 (Forbidden)"},
		{"denied (Service: S3, Status Code: %s, Request ID: 4442587FB7D0A2F9)", "403", "503"},
		{"An error occurred (%s) when calling the SendEmail operation", "Throttling", "MessageRejected"},
		{"operation error S3: PutObject, https response error StatusCode: %s, RequestID: A1", "403", "500"},
		{"<Error><Code>%s</Code></Error>", "1001", "1002"},
		{"결제 실패 (오류 코드: %s)", "4001", "5002"},
		{"smtp: %s 5.1.1 rejected", "550", "552"},
		{"Error %s (23000): constraint", "1062", "1452"},
		{"ERROR: violation (SQLSTATE %s)", "23505", "23503"},
		{"java.sql.SQLException: %s: failed", "ORA-00001", "ORA-01400"},
		{"[Errno %s] failed", "104", "111"},
		{"exit status %s", "1", "137"},
		{"rpc error: code = %s desc = no", "5", "7"},
		{"raised %s", "S3Exception", "Ec2Exception"},
		{"topic %s does not exist", "orders-v2", "billing-v2"},
		{`Post "https://%s/hook": EOF`, "a.example", "b.example"},
		{pythonFrames + "%s", "KeyError: 'email'", "ValueError: 'email'"},
		{pythonFrames + "%s", "app.models.User.DoesNotExist: no row", "requests.exceptions.ReadTimeout: no row"},
		{pythonFrames + "%s: " + strings.Repeat("long text ", 20), "KeyError", "TypeError"},
		{"java.lang.RuntimeException: failed" + javaFrames + "\nCaused by: %s: no" + javaFrames[:100], "java.net.ConnectException", "java.io.EOFException"},
		{`{"detail":"` + strings.Repeat("long text ", 40) + `","code":%s}`, "21211", "21610"},
	} {
		first, second := fmt.Sprintf(c[0], c[1]), fmt.Sprintf(c[0], c[2])
		if Group(first) == Group(second) || !strings.Contains(c[0], "://%s") && Pattern(first) == Pattern(second) {
			t.Errorf("%s and %s are both %q", c[1], c[2], Group(first))
		}
	}
}

func TestGroupIgnoresVariables(t *testing.T) {
	t.Parallel()
	for _, c := range [][3]string{
		{`the endpoint returned 403 Forbidden: {"requestId":"%s"}`, "req_45_S_gtnQAJ1", "req_abc_-xyzqwer"},
		{`{\"request_id\": \"%s\"}`, "kqzvbnmw", "01HZX3"},
		{"Request %s: No such customer", "req_Fq3bXk9LmN2pQr", "req_QzTwAbCdEfGhIj"},
		{"No such customer: '%s'", "cus_NffrFeUfNV2Hib", "cus_9s6XKzkNRiz8i3"},
		{"(Service: S3, Status Code: 403, Extended Request ID: %s)", "Uuag1LuByRx9e6j5/Onim+ru9pO4ZVKnJ2Qz7=", "xyz/abc+def=="},
		{"<RequestId>%s</RequestId>", "4442587FB7D0A2F9", "QWERTYUIOPASDFGH"},
		{"X-Message-Id: %s", "W9xk2-abcQ_R", "plainletters"},
		{"X-Amzn-Trace-Id: %s", "Root=1-67891233-abcdef012345678912345678", "Root=1-5759e988-bd862e3fe1be46a994272793"},
		{"Unable to fetch /Accounts/%s/Messages.json", "ACa1b2c3d4e5f60718293a4b5c6d7e8f90", "AC00112233445566778899aabbccddeeff"},
		{"The 'To' number %s is not valid", "+15005550001", "+821012345678"},
		{"order %s is invalid", "0190a6e2-7c3b-7def-8abc-0123456789ab", "abcdefab-cdef-4abc-adef-abcdefabcdef"},
		{"order %s is invalid", "404", "17"},
		{"order %s not found", "404", "500"},
		{`{"order_id": %s, "total": 3}`, "404", "502"},
		{"commit %s", "deadbeef", "0a1b2c3d"},
		{"dial tcp %s: connection refused", "10.0.0.7:443", "192.168.10.20:50412"},
		{"timed out after %s", "500ms", "1m2.5s"},
		{"timeout: %s ms elapsed", "500", "401"},
		{"received %s bytes", "404", "512"},
		{"at %s", "2026-01-31T12:00:00.123Z", "2026-02-01T01:02:03Z"},
		{"%s does not exist.", "ann.lee+shop@a.example", "bo@mail.b.example"},
		{"invalid zip code %s", "10115", "94103"},
		{`{"postalCode":"%s"}`, "10115", "94103"},
		{"cannot decode %s", "12", "34"},
		{"token %s expired", "gtnQAJxkLmPqRsTuVw", "a8Kd93jfLq0Zx7Ym1B"},
		{"a%sb", " \n\t", " "},
		{pythonFrames + "KeyError: %s", "17", "123456"},
		{"java.lang.IllegalStateException: order %s" + javaFrames + javaFrames, "7", "1234567"},
	} {
		first, second := fmt.Sprintf(c[0], c[1]), fmt.Sprintf(c[0], c[2])
		first, second = first[:min(len(first), 1000)], second[:min(len(second), 1000)] // as stored
		if a, b := Group(first), Group(second); a != b || Pattern(first) != Pattern(second) {
			t.Errorf("%q differs from %q", a, b)
		}
	}
}

func FuzzGroup(f *testing.F) {
	for _, seed := range []string{"", "code: 404", pythonFrames + "주문Error", strings.Repeat("a.", 500), strings.Repeat("주", 400), "request_id=:", "a@"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, message string) {
		testkit.LimitCost(t)
		group, short := Group(message), OmitMiddle(message, 90)
		if utf8.ValidString(message) && (!utf8.ValidString(group) || !utf8.ValidString(short) || len(short) > 90) {
			t.Errorf("%q has the group %q, and is shortened to %q", message, group, short)
		}
	})
}
