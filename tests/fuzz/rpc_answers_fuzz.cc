// Fuzzes the decoders of RPC response bodies. A body must be rejected or round-trip.
#include <cmath>
#include <string>

#include "agent/api/rpc/explain_messages.h"
#include "agent/api/rpc/messages.h"
#include "tests/fuzz/fuzz.h"

namespace starling {
namespace {

using namespace agent;

void check_rpc_responses(Bytes input) {
  ResponseHeader header;
  if (decode_into(input, header)) {
    std::string again;
    append(again, header);
    ResponseHeader second;
    CHECK(decode_into(as_bytes(again), second));
    CHECK(second.error == header.error && second.sequence == header.sequence);
  }
  if (const auto record = decode_as<QueryRecord>(input)) {
    std::string again;
    append(again, *record);
    const auto second = decode_as<QueryRecord>(as_bytes(again));
    CHECK(second && second->from == record->from && second->payload == record->payload &&
          second->type == record->type);
  }
  if (const auto outcome = decode_as<KeyOutcome>(input)) {
    std::string again;
    append(again, *outcome);
    const auto second = decode_as<KeyOutcome>(as_bytes(again));
    CHECK(second && second->messages == outcome->messages &&
          second->keys.value_or(std::map<std::string, std::uint64_t>{}) ==
              outcome->keys.value_or(std::map<std::string, std::uint64_t>{}) &&
          second->num_err == outcome->num_err && second->num_nodes == outcome->num_nodes &&
          second->num_resp == outcome->num_resp);
  }
  if (const auto stats = decode_stats(input)) {
    std::string again;
    append_stats(again, *stats);
    const auto second = decode_stats(as_bytes(again));
    CHECK(second && *second == *stats);
  }
  if (const auto line = decode_as<LogRecord>(input)) {
    std::string again;
    append(again, *line);
    const auto second = decode_as<LogRecord>(as_bytes(again));
    CHECK(second && second->line == line->line);
  }
  if (const auto known = decode_coordinate(input); known && *known) {
    std::string again;
    append_coordinate(again, *known);
    const auto second = decode_coordinate(as_bytes(again));
    CHECK(second && second->has_value());
    const double before = (*known)->height, after = (*second)->height;
    CHECK(before == after || (std::isnan(before) && std::isnan(after)));
  }
  if (const auto change = decode_as<KvChange>(input)) {
    std::string again;
    append(again, *change);
    const auto second = decode_as<KvChange>(as_bytes(again));
    CHECK(second && second->key == change->key && second->value == change->value &&
          second->id == change->id && second->deleted == change->deleted);
  }
  if (const auto response = decode_as<ExplainResponse>(input)) {
    CHECK(explanation_json(*response).is_object());
  }
  static_cast<void>(decode_as<KvResponse>(input));
  static_cast<void>(decode_as<JoinResponseBody>(input));
  static_cast<void>(decode_as<MemberInfo>(input));
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(rpc_answers, starling::check_rpc_responses)
