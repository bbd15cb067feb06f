// Fuzzes the log message decoder. Unknown flag bits are not kept, so a decoded message must encode
// to the same size, and that encoding must be a fixed point. Routing must agree with decoding.
#include <vector>

#include "tests/fuzz/fuzz.h"
#include "wire/log_messages.h"

namespace starling {
namespace {

std::vector<std::byte> encoded(const LogMessage& message, std::size_t bytes) {
  std::vector<std::byte> buffer(bytes);
  Writer out(buffer);
  encode_log_message(message, out);
  CHECK(out.ok() && out.size() == bytes);
  return buffer;
}

void check_log_message(Bytes input) {
  static_cast<void>(log_message_subject(input));
  const auto message = decode_log_message(input);
  if (!message) return;
  const std::vector<std::byte> bytes = encoded(*message, input.size() + 1);
  const auto again = decode_log_message(Bytes(bytes).subspan(1));
  CHECK(again && encoded(*again, bytes.size()) == bytes);
  std::visit(
      [&](const auto& body) {
        if constexpr (requires { body.log; }) CHECK(log_message_subject(bytes) == body.log.sender);
      },
      *message);
  if (const auto* data = std::get_if<LogData>(&*message)) {
    CHECK(data->first_start <= data->bytes.size());
  } else if (const auto* heads = std::get_if<LogHeads>(&*message)) {
    for (std::size_t i = 0; i < heads->size(); ++i) static_cast<void>((*heads)[i]);
  }
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(log_messages, starling::check_log_message)
