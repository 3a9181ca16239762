package cause

import "testing"

func TestExceptionOfAHandlerIsShownWithoutItsStatus(t *testing.T) {
	const threw, status = HandlerThrew + ": java.io.IOException: order 7", HTTPStatus + "500 Internal Server Error"
	for message, want := range map[string][2]string{
		status + ": " + threw: {threw, HandlerThrew},
		"refused: " + HTTPStatus + "# Internal Server Error: " + threw:            {threw, HandlerThrew},
		status + ": proxy: " + threw:                                              {"refused: " + status + ": proxy: " + threw, status},
		HTTPStatus + "422 Unprocessable Entity: " + HandlerRejected + ": no site": {HandlerRejected + ": no site", HandlerRejected},
		"": {"refused", ""},
	} {
		if got := [2]string{Describe("refused", message), Summary(message)}; got != want {
			t.Errorf("%s: got %q, want %q", message, got, want)
		}
	}
}
