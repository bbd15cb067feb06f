// Fuzzes the log message decoder. Routing must agree with decoding.
#include "tests/fuzz/round_trip.h"
#include "wire/log_messages.h"

namespace starling {
namespace {

void check_log_message(Bytes input) {
  static_cast<void>(log_message_subject(input));
  const auto message = decode_log_message(input);
  if (!message) return;
  check_round_trips<LogMessage>(input);
  const std::string bytes = encode_fields(std::tuple(log_message_type, *message));
  std::visit(
      [&](const auto& body) {
        if constexpr (requires { body.log; })
          CHECK(log_message_subject(as_bytes(bytes)) == body.log);
      },
      *message);
  if (const auto* data = std::get_if<LogData>(&*message)) {
    CHECK(data->first_start <= data->bytes.size());
  }
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(log_messages, starling::check_log_message)
