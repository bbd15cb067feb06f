// Fuzzes service tags, service definitions, join tokens and reverse DNS names. A valid definition
// must produce a tag that peers parse as the same instance.
#include "agent/config/join_token.h"
#include "agent/config/service_tag.h"
#include "agent/config/services.h"
#include "agent/discovery/address_index.h"
#include "tests/fuzz/fuzz.h"

namespace starling {
namespace {

void check_service(Bytes input) {
  using namespace agent;
  const std::string_view text = as_text(input);
  parse_reverse_name(text);
  static_cast<void>(decode_join_token(std::string(join_token_prefix).append(text)));
  // The encoder supplies the checksum, and line breaks in the input reach every field.
  static_cast<void>(decode_join_token(encode_join_token({.keys = {std::string(text)}})));
  const std::size_t equals = text.find('=');
  if (equals != std::string_view::npos) {
    const auto tag = service_of(text.substr(0, equals), text.substr(equals + 1));
    CHECK(!tag || is_valid_instance_id(tag->instance_id()));
  }
  const auto service = read_service(text);
  if (!service) return;
  const auto tag = service_of(service_key(*service), service_value(*service) + " down");
  CHECK(tag && !tag->up && tag->instance_id() == service->instance_id());
  CHECK(tag->address == service->address && tag->port == service->port);
  CHECK(tag->tags == service->tags && tag->meta == service->meta);
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(service, starling::check_service)
