// The functions of lib/include/starling/requests.h that act on the cluster; see also
// introspection.cc.
#include "lib/c/node.h"
#include "node/member/base/go_text.h"

using namespace starling;
using namespace starling::capi;

namespace {

constexpr std::size_t error_bytes_max = 1'024;  // further members or cells are not named

constexpr ClusterProtocol serf = ClusterProtocol::serf;
// Each bounds the time for which a burst holds the lock to about 100 us.
constexpr std::size_t burst_events_max = 512, signed_burst_events_max = 4,
                      burst_bytes_max = 256u << 10;

bool has_null(const char* const* strings, std::size_t count) {
  return count > 0 && (strings == nullptr || std::count(strings, strings + count, nullptr) > 0);
}

member::Tags tags_from(const char* const* keys_and_values, std::size_t count) {
  member::Tags tags;
  for (std::size_t i = 0; i < count; ++i) tags[keys_and_values[2 * i]] = keys_and_values[2 * i + 1];
  return tags;
}

member::QueryCallbacks query_callbacks(Node* node, starling_request id) {
  const auto responses = std::make_shared<std::uint64_t>(0);
  member::QueryCallbacks callbacks;
  callbacks.on_ack = [=](std::string_view from) {
    node->report({.fields = {.kind = STARLING_QUERY_ACK, .request_id = id, .count = 1},
                  .sender = std::string(from)});
  };
  callbacks.on_counted_acks = [=](std::string_view cell, std::uint64_t acks) {
    node->report({.fields = {.kind = STARLING_QUERY_ACK, .request_id = id, .count = acks},
                  .name = std::string(cell)});
  };
  callbacks.on_response = [=](std::string_view from, std::string_view payload) {
    ++*responses;
    node->report({.fields = {.kind = STARLING_QUERY_RESPONSE, .request_id = id},
                  .sender = std::string(from),
                  .payload = std::string(payload)});
  };
  const auto missing = std::make_shared<Error>();
  callbacks.on_incomplete = [=](std::string_view cell, std::string_view reason) {
    if (missing->empty()) {
      *missing = member::format_text("the results are incomplete: cell={}: {}", cell, reason);
    } else if (missing->text.size() < error_bytes_max) {
      missing->text += member::format_text("; cell={}: {}", cell, reason);
    } else if (!missing->text.ends_with("; ...")) {
      missing->text += "; ...";
    }
  };
  callbacks.on_done = [=] {
    node->requests.complete(id, *missing, OwnedEvent{.fields = {.count = *responses}});
  };
  return callbacks;
}

node::Done completion(Node* node, starling_request id) {
  return [=](const Error& error) { node->requests.complete(id, error); };
}

member::KeyManager::Done key_completion(Node* node, starling_request id) {
  return [=](const member::KeyOutcome& outcome, Error error) {
    OwnedEvent event{.fields = {.count = outcome.num_resp}};
    if (outcome.keys) {
      for (const auto& [key, holders] : *outcome.keys) {
        event.pairs.emplace_back(key, std::to_string(holders));
      }
    }
    for (const auto& [name, message] : outcome.messages) {
      if (error.empty() || error.text.size() > error_bytes_max) break;
      error.text += member::format_text("; {}: {}", name, message);
    }
    node->requests.complete(id, error, std::move(event));
  };
}

// Returns the key in base64, signed if the node signs its commands.
std::string key_argument(Node* node, std::string_view operation, Bytes key) {
  const auto signer = node->signer();
  if (!signer) return member::base64_encode(as_text(key));
  return member::base64_encode(
      signer->sign({member::CommandKind::keys, operation, {}, as_text(key)}));
}

void list_local_keys(const Keyring& keyring, const member::KeyManager::Done& done) {
  member::KeyOutcome outcome{.num_resp = 1};
  auto& listed = outcome.keys.emplace();
  for (const AesKey& key : keyring.keys()) listed[member::base64_encode(as_text(key.bytes()))] = 1;
  done(outcome, "");
}

}  // namespace

starling_request starling_join(starling_node* node, const char* seed) {
  if (seed == nullptr) return fail_null();
  return request(node, [&](starling_request id) -> int {
    if (const int code = node->admit()) return code;
    node->inner().join({seed}, node->settings().replay_on_join,
                       [=, text = std::string(seed)](std::size_t reached, const auto& error) {
                         node->requests.complete(id, with_join_advice(error),
                                                 {.fields = {.count = reached}, .sender = text});
                       });
    return STARLING_OK;
  });
}

starling_request starling_leave(starling_node* node) {
  return request(node, [&](starling_request id) {
    node->large_sends.when_idle([=] {
      node->inner().leave({Node::drain_max, Node::drain_max}, [=](const Error& error) {
        node->has_left = true;
        node->requests.complete(id, error);
      });
    });
    return STARLING_OK;
  });
}

starling_request starling_force_leave(starling_node* node, const char* name, int prune) {
  if (name == nullptr) return fail_null();
  return request(node, serf, [&](starling_request id) {
    node->inner().force_leave(name, prune != 0, completion(node, id));
    return STARLING_OK;
  });
}

starling_request starling_set_tags(starling_node* node, const char* const* keys_and_values,
                                   size_t count) {
  if (has_null(keys_and_values, 2 * count)) return fail_null();
  return request(node, serf, [&](starling_request id) -> int {
    member::Tags tags = tags_from(keys_and_values, count);
    if (node->cell) node->cell->keep_tags(tags);
    if (const auto meta = encode_own_tags(tags, node->settings()); !meta) return fail(meta.error());
    node->inner().tags.set(std::move(tags), completion(node, id));
    return STARLING_OK;
  });
}

starling_request starling_broadcast(starling_node* node, const char* name, const void* payload,
                                    size_t bytes, const starling_broadcast_options* options) {
  const starling_user_event event{name, payload, bytes};
  std::size_t count = 1;
  return starling_broadcast_burst(node, &event, &count, options);
}

starling_request starling_broadcast_burst(starling_node* node, const starling_user_event* events,
                                          size_t* count,
                                          const starling_broadcast_options* options) {
  if (count == nullptr) return fail_null();
  const std::size_t offered = std::exchange(*count, 0);
  if (events == nullptr) return fail_null();
  if (offered == 0) return fail(STARLING_EINVAL, "`*count` is 0");
  starling_broadcast_options given{};
  if (const int code = read_versioned(options, &given, sizeof given)) return code;
  return request(node, serf, [&](starling_request id) -> int {
    const auto rule = given.stop_rule == nullptr ? StopRule() : parse_stop_rule(given.stop_rule);
    if (!rule) return fail(STARLING_EINVAL, std::string("invalid stop rule: ") + given.stop_rule);
    commands::UserEvent command{.coalesce = given.coalesce != 0,
                                .gossip = *rule,
                                .starling_only = given.starling_only != 0};
    const bool signs = node->settings().sign_key != nullptr;
    std::size_t burst_bytes = 0;
    const auto submit = [&] {
      const auto& [name, payload, bytes] = events[*count];
      if (name == nullptr) return fail_null();
      if (const int code = check_payload(payload, bytes, event_bytes_upper)) return code;
      command.name = name;
      command.payload = bytes_at(payload, bytes);
      const bool borrows = given.borrow_payload != 0 && bytes > PlainEvent::bytes_max;
      // The earlier events could complete the request while this one is being prepared.
      if (borrows && signs && *count > 0) return fail(STARLING_EBUSY);
      command.borrowed_payload = borrows ? std::exchange(command.payload, {}) : Bytes();
      burst_bytes += command.name.size() + bytes;
      return node->broadcast(id, command);
    };
    const std::size_t end = std::min(offered, signs ? signed_burst_events_max : burst_events_max);
    for (; *count < end && burst_bytes < burst_bytes_max; ++*count) {
      if (const int code = guarded(submit)) return *count == 0 ? code : STARLING_OK;
    }
    return STARLING_OK;
  });
}

starling_request starling_send(starling_node* node, const char* to, const void* payload,
                               size_t bytes, int reliable) {
  if (to == nullptr) return fail_null();
  return request(node, [&](starling_request id) {
    const EngineOptions& engine = node->settings().engine;
    if (reliable != 0 && !engine.swim.streams) {
      return fail(STARLING_EUNSUPPORTED, "a reliable message needs TCP; unset \"disable_streams\"");
    }
    if (const int code = check_payload(payload, bytes, engine.messages.bytes_max)) return code;
    return node->send_borrowing(id, bytes_at(payload, bytes), [&](Bytes copy) {
      return commands::SendMessage{.to = to, .borrowed_payload = copy, .reliable = reliable != 0};
    });
  });
}

starling_request starling_query(starling_node* node, const char* name, const void* payload,
                                size_t bytes, const starling_query_options* options) {
  starling_query_options given{};
  if (const int code = read_versioned(options, &given, sizeof given)) return code;
  if (name == nullptr || has_null(given.members, given.member_count) ||
      has_null(given.tags, 2 * given.tag_count)) {
    return fail_null();
  }
  if (given.reserved != 0) return fail(STARLING_EUNSUPPORTED, "`reserved` is not 0");
  if (given.members != nullptr && given.member_count == 0)
    return fail(STARLING_EINVAL, "the list of members is empty; pass NULL to query all members");
  if (given.relay_factor > 255) return fail(STARLING_EINVAL, "relay_factor exceeds 255");
  return request(node, serf, [&](starling_request id) -> int {
    const std::size_t bytes_max = node->settings().engine.serf.query_bytes_max;
    if (const int code = check_payload(payload, bytes, bytes_max)) return code;
    if (const int code = node->admit()) return code;
    member::QueryParams params{.name = name,
                               .payload = std::string(as_text(bytes_at(payload, bytes))),
                               .tags = tags_from(given.tags, given.tag_count),
                               .timeout = std::chrono::milliseconds(given.timeout_ms),
                               .want_acks = given.want_acks != 0,
                               .relay_factor = static_cast<std::uint8_t>(given.relay_factor),
                               .end_delay = {}};
    params.nodes.assign(given.members, given.members + given.member_count);
    const std::string reserved = member::validate_query_name(params);
    if (!reserved.empty()) return fail(STARLING_EINVAL, reserved);
    if (const auto signer = node->signer()) member::sign_query(*signer, params);
    member::QueryManager& queries = node->member().queries();
    // The last query is kept free for a name vote.
    if (queries.open() + 1 >= node->settings().engine.capacity.open_queries_max) {
      return fail(STARLING_EBUSY, "too many open queries");
    }
    node->inner().send_query(std::move(params), node::Scope::fleet, query_callbacks(node, id),
                             [=](const auto& error) {
                               if (error.empty()) return;
                               node->requests.complete(id, error);
                             });
    return STARLING_OK;
  });
}

starling_request starling_respond(starling_node* node, uint64_t query_id, const void* payload,
                                  size_t bytes) {
  return request(node, serf, [&](starling_request id) {
    const std::size_t bytes_max = node->settings().engine.serf.query_response_bytes_max;
    if (const int code = check_payload(payload, bytes, bytes_max)) return code;
    return node->send(id,
                      commands::Respond{.query = query_id, .payload = bytes_at(payload, bytes)});
  });
}

starling_request starling_keys(starling_node* node, int operation, const char* key) {
  const bool local = (operation & STARLING_KEYS_LOCAL) != 0;
  const auto number = static_cast<unsigned>(operation & ~STARLING_KEYS_LOCAL);
  if (number > STARLING_KEYS_REMOVE) return fail(STARLING_EINVAL, "unknown key operation");
  const auto start = [&](starling_request id) -> int {
    member::KeyManager& keys = node->member().keys();
    if (const int code = local ? STARLING_OK : node->admit()) return code;
    const member::KeyManager::Done done = key_completion(node, id);
    if (number == STARLING_KEYS_LIST) {
      local ? list_local_keys(keys.keyring(), done)
            : node->inner().request_keys(std::nullopt, key_argument(node, "list-keys", {}), done);
      return STARLING_OK;
    }
    const auto decoded = member::decode_key(text_or_empty(key));
    if (!decoded) return fail(STARLING_EINVAL, decoded.error());
    const member::KeyChange change = member::key_changes[number - STARLING_KEYS_INSTALL];
    if (local) {
      keys.change_local(change, *decoded, [=](const auto& error) { done({.num_resp = 1}, error); });
    } else {
      node->inner().request_keys(change, key_argument(node, to_text(change), decoded->bytes()),
                                 done);
    }
    return STARLING_OK;
  };
  return local ? request(node, start) : request(node, serf, start);
}
