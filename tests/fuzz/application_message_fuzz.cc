// Fuzzes the ApplicationMessage decoder. A decoded message must re-encode to the same bytes.
#include "tests/fuzz/round_trip.h"
#include "wire/application_message.h"

FUZZ_TARGET(application_message, starling::check_round_trips<starling::ApplicationMessage>)
