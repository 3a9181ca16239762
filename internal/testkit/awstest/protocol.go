package awstest

import (
	"encoding/json"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/url"
	"strings"
)

func readRequest(req *http.Request) (r Request, err error) {
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return r, err
	}
	if action, ok := strings.CutPrefix(req.Header.Get("X-Amz-Target"), "AmazonSQS."); ok {
		r, err = readSQS(action, body)
	} else {
		r, err = readSNS(body)
	}
	r.Target = r.Address[strings.LastIndexAny(r.Address, "/:")+1:]
	_, credential, _ := strings.Cut(req.Header.Get("Authorization"), "Credential=")
	if scope := strings.Split(credential, "/"); len(scope) > 2 {
		r.AccessKey, r.Region = scope[0], scope[2]
	}
	return r, err
}

func readSQS(action string, body []byte) (Request, error) {
	var in struct {
		QueueName, QueueUrl string
		Entries             []struct {
			Id, MessageBody, MessageGroupId, MessageDeduplicationId string
			MessageAttributes                                       map[string]struct{ DataType, StringValue string }
		}
	}
	err := json.Unmarshal(body, &in)
	r := Request{Action: action, Address: in.QueueName + in.QueueUrl}
	for _, e := range in.Entries {
		attributes := map[string]Attribute{}
		for name, a := range e.MessageAttributes {
			attributes[name] = Attribute{a.DataType, a.StringValue}
		}
		r.Entries = append(r.Entries, Entry{e.Id, e.MessageBody, e.MessageGroupId, e.MessageDeduplicationId, attributes})
	}
	return r, err
}

func readSNS(body []byte) (Request, error) {
	form, err := url.ParseQuery(string(body))
	if err != nil {
		return Request{}, err
	}
	r := Request{Action: form.Get("Action"), Address: form.Get("TopicArn"), sns: true}
	for i := 1; ; i++ {
		at := fmt.Sprintf("PublishBatchRequestEntries.member.%d.", i)
		if !form.Has(at + "Id") {
			return r, nil
		}
		e := Entry{form.Get(at + "Id"), form.Get(at + "Message"), form.Get(at + "MessageGroupId"), form.Get(at + "MessageDeduplicationId"), map[string]Attribute{}}
		for j := 1; ; j++ {
			attribute := fmt.Sprintf("%sMessageAttributes.entry.%d.", at, j)
			if !form.Has(attribute + "Name") {
				break
			}
			e.Attributes[form.Get(attribute+"Name")] = Attribute{form.Get(attribute + "Value.DataType"), form.Get(attribute + "Value.StringValue")}
		}
		r.Entries = append(r.Entries, e)
	}
}

func writeSQS(w http.ResponseWriter, r Request, out response, endpoint string) {
	type entry struct {
		Id, MessageId, Code, Message string
		SenderFault                  bool
	}
	var body struct {
		Type               string            `json:"__type,omitempty"`
		Message            string            `json:"message,omitempty"`
		QueueUrl           string            `json:",omitempty"`
		Attributes         map[string]string `json:",omitempty"`
		Successful, Failed []entry           `json:",omitempty"`
	}
	w.Header().Set("Content-Type", "application/x-amz-json-1.0")
	switch {
	case out.err != nil:
		w.WriteHeader(out.err.Status)
		body.Type, body.Message = "com.amazonaws.sqs#"+out.err.Code, out.err.Message
	case r.Action == "GetQueueUrl":
		body.QueueUrl = endpoint + "/" + Account + "/" + r.Target
	case r.Action == "GetQueueAttributes":
		body.Attributes = out.attributes
	}
	for _, id := range out.accepted {
		body.Successful = append(body.Successful, entry{Id: id, MessageId: "message-" + id})
	}
	for id, e := range out.failed {
		body.Failed = append(body.Failed, entry{Id: id, Code: e.Code, Message: e.Message, SenderFault: e.Status < http.StatusInternalServerError})
	}
	_ = json.NewEncoder(w).Encode(body) // the client may have disconnected
}

func writeSNS(w http.ResponseWriter, r Request, out response) {
	w.Header().Set("Content-Type", "text/xml")
	if e := out.err; e != nil {
		w.WriteHeader(e.Status)
		fmt.Fprintf(w, "<ErrorResponse><Error><Code>%s</Code><Message>%s</Message></Error></ErrorResponse>", e.Code, html.EscapeString(e.Message))
		return
	}
	fmt.Fprintf(w, "<%[1]sResponse><%[1]sResult><Attributes>", r.Action)
	for name, value := range out.attributes {
		fmt.Fprintf(w, "<entry><key>%s</key><value>%s</value></entry>", name, value)
	}
	fmt.Fprint(w, "</Attributes><Successful>")
	for _, id := range out.accepted {
		fmt.Fprintf(w, "<member><Id>%[1]s</Id><MessageId>message-%[1]s</MessageId></member>", id)
	}
	fmt.Fprint(w, "</Successful><Failed>")
	for id, e := range out.failed {
		fmt.Fprintf(w, "<member><Id>%s</Id><Code>%s</Code><Message>%s</Message><SenderFault>%t</SenderFault></member>",
			id, e.Code, html.EscapeString(e.Message), e.Status < http.StatusInternalServerError)
	}
	fmt.Fprintf(w, "</Failed></%[1]sResult></%[1]sResponse>", r.Action)
}
