// Fuzzes the extension message decoder. A decoded message must re-encode to the same bytes, and
// find_event_part() must return a view inside its input.
#include <array>
#include <vector>

#include "tests/fuzz/fuzz.h"
#include "wire/extension.h"

namespace starling {
namespace {

void check_extension(Bytes input) {
  const Bytes part = find_event_part(input, EventPart::gossip);
  CHECK(part.empty() ||
        (part.data() >= input.data() && part.data() + part.size() <= input.data() + input.size()));
  const auto message = decode_extension(input);
  if (!message) return;
  std::vector<std::byte> buffer(input.size() + 1);
  Writer out(buffer);
  std::visit([&](const auto& body) { encode(message->cookie, body, out); }, message->body);
  CHECK(out.ok() && equal(out.written().subspan(1), input));
  if (const auto* list = std::get_if<EventIdList>(&message->body)) {
    for (std::size_t i = 0; i < list->refs.size(); ++i) static_cast<void>(list->refs[i]);
  }
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(extension, starling::check_extension)
