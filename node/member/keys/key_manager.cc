#include "node/member/keys/key_manager.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "node/member/base/address_text.h"
#include "node/member/base/go_text.h"
#include "node/member/commands/command_error.h"
#include "wire/serf_messages.h"

namespace starling::member {
namespace {

std::string query_name(std::string_view what) {
  return std::string(internal_query_prefix) + std::string(what);
}

// Returns the key in a key query's payload, or nullopt if the payload cannot be decoded. As in
// Serf, the leading type byte is skipped unchecked.
std::optional<std::string> key_in(std::string_view query) {
  if (query.empty()) return std::nullopt;
  Scratch scratch;
  const auto request = decode_key_request(as_bytes(query.substr(1)), scratch);
  if (!request) return std::nullopt;
  return std::string(as_text(request->key));
}

std::string encoded(const KeyResponse& response, std::span<const std::string_view> keys = {}) {
  // A 32-byte key encodes to 46 bytes. Field names and the message add less than 256.
  std::vector<std::byte> buffer(512 + response.message.size() + keys.size() * 64);
  Writer out{MutableBytes(buffer)};
  encode(response, keys, out);
  CHECK(out.ok());
  return std::string(as_text(out.written()));
}

// Formats bytes as Go prints them: "[8 132 ...]".
std::string go_bytes(std::string_view bytes) {
  std::string text = "[";
  for (const char c : bytes) {
    if (text.size() > 1) text += ' ';
    text += std::to_string(static_cast<unsigned char>(c));
  }
  return text + "]";
}

Keyring changed(Keyring keyring, KeyChange change, const AesKey& key) {
  switch (change) {
    case KeyChange::install:
      static_cast<void>(keyring.add(key));
      break;
    case KeyChange::use:
      static_cast<void>(keyring.use(key));
      break;
    case KeyChange::remove:
      static_cast<void>(keyring.remove(key));
      break;
  }
  return keyring;
}

void change_engine_keys(CommandQueue& queue, KeyChange change, const AesKey& key,
                        KeyManager::Applied done) {
  using Change = commands::ChangeKeys::Change;
  const Change what = change == KeyChange::install ? Change::install
                      : change == KeyChange::use   ? Change::use
                                                   : Change::remove;
  const commands::ChangeKeys command{.change = what, .key = key.bytes()};
  queue.send(command, [done = std::move(done)](const events::Done& answer) {
    done(command_error(answer, "timed out changing the keyring"));
  });
}

}  // namespace

KeyManager::KeyManager(Context& context, QueryManager& query_manager, const MembersMirror& members,
                       Options options)
    : context_(context),
      query_manager_(query_manager),
      members_(members),
      options_(std::move(options)) {
  for (const KeyChange change : key_changes) {
    query_manager_.on_internal(query_name(to_text(change)),
                               std::bind_front(&KeyManager::on_change_query, this, change));
  }
  query_manager_.on_internal(query_name("list-keys"),
                             std::bind_front(&KeyManager::respond_with_keys, this));
}

std::string_view KeyManager::refusal() const {
  if (!options_.key_queries) return "key queries are disabled (key_queries is false)";
  return options_.plaintext ? "key queries are disabled until encryption is enforced" : "";
}

bool KeyManager::admit_query(std::string_view what, const SeenQuery& query,
                             const QueryManager::Responder& respond) {
  const std::string address = format_endpoint(query.requester);
  if (allows_queries()) {
    context_.log.routine("key-query")
        .info("serf: Received {} query: from={} address={}", what, query.from, address);
    return true;
  }
  ++queries_refused_;
  context_.log.refused("key-request")
      .warn("serf: Refused {} query: from={} address={}; {}", what, query.from, address, refusal());
  respond.for_all_members(encoded({.message = refusal()}));
  return false;
}

void KeyManager::on_change_query(KeyChange change, const SeenQuery& query,
                                 const QueryManager::Responder& respond) {
  std::optional<std::string> raw = key_in(query.payload);
  if (!raw) {
    context_.log.refused("key-request").err("serf: Failed to decode key request");
    return respond.for_all_members(encoded({}));  // Serf's response has no message either
  }
  if (!admit_query(to_text(change), query, respond)) return;
  if (context_.fleet != nullptr && context_.fleet->is_cell_only(query.from)) {
    ++queries_refused_;
    return respond.for_all_members(
        encoded({.message = "this would change one cell only; use an agent that has -cell"}));
  }
  const auto key = context_.gate.admit({CommandKind::keys, to_text(change), {}, *raw});
  if (!key) return respond.for_all_members(encoded({.message = key.error()}));
  const auto done = [respond](const std::string& error) {
    respond.for_all_members(encoded({.message = error, .result = error.empty()}));
  };
  add_change({change, std::string(*key), done, true});
}

void KeyManager::change_local(KeyChange change, const AesKey& key, Applied done) {
  add_change({change, std::string(as_text(key.bytes())), std::move(done)});
}

void KeyManager::replace_local(const Keyring& keyring, Applied done) {
  // Exempt from changes_max, so that a flood of key queries cannot block the operator.
  changes_.add(
      {.key = {}, .done = std::move(done), .replacement = std::make_shared<Keyring>(keyring)});
}

void KeyManager::begin_replacement() {
  std::array<std::byte, Keyring::keys_max*(1 + AesKey::bytes_max)> buffer;
  auto end = buffer.begin();
  for (const AesKey& key : changes_.current().replacement->keys()) {
    *end++ = static_cast<std::byte>(key.bytes().size());
    end = std::ranges::copy(key.bytes(), end).out;
  }
  const commands::ChangeKeys command{.change = commands::ChangeKeys::Change::replace,
                                     .key = Bytes(buffer.begin(), end)};
  context_.commands.send(command, [this](const events::Done& answer) {
    const Error error = command_error(answer, "timed out changing the keyring");
    if (error.empty()) set_keyring(*changes_.current().replacement);
    end_change(error);
  });
  wipe(buffer);
}

void KeyManager::set_keyring(const Keyring& keyring) {
  options_.keyring = keyring;
  std::erase_if(gossiped_, [&](const AesKey& key) { return !keyring.contains(key); });
  if (options_.on_change) options_.on_change(options_.keyring);
}

void KeyManager::add_change(OwnChange change) {
  if (changes_.size() >= changes_max)
    return change.done({ErrorCode::busy, "too many key changes in progress"});
  changes_.add(std::move(change));
}

void KeyManager::begin_change() {
  const OwnChange& own = changes_.current();
  if (own.replacement) return begin_replacement();
  if (own.from_query && !allows_queries()) return end_change(std::string(refusal()));
  const std::optional<AesKey> key = AesKey::from(as_bytes(own.key));
  std::string reason;
  if (options_.keyring.empty()) {
    reason = "No keyring to modify (encryption not enabled)";
  } else if (!key && own.change == KeyChange::install) {
    reason = "key size must be 16, 24 or 32 bytes";
  } else if (!key && own.change == KeyChange::use) {
    reason = "Requested key is not in the keyring";
  }
  if (!reason.empty()) {
    context_.log.refused("key-request").err("serf: {}", reason);
    return end_change(reason);
  }
  if (!key) return end_change("");  // removing a key that cannot exist succeeds
  change_engine_keys(context_.commands, own.change, *key, [this, key = *key](const Error& error) {
    if (!error.empty()) {
      context_.log.refused("key-request")
          .err("serf: Failed to {}: {}", to_text(changes_.current().change), error.text);
      return end_change(error);
    }
    const OwnChange& applied = changes_.current();
    if (applied.from_query && !options_.keyring.contains(key)) gossiped_.push_back(key);
    set_keyring(changed(options_.keyring, applied.change, key));
    context_.host.on_keyring(options_.keyring);
    if (!save_) return end_change("");
    save_(options_.keyring, std::bind_front(&KeyManager::end_change, this));
  });
}

void KeyManager::end_change(const Error& error) {
  changes_.end([&](const OwnChange& own) { own.done(error); });
}

void KeyManager::respond_with_keys(const SeenQuery& query, const QueryManager::Responder& respond) {
  if (!admit_query("list-keys", query, respond)) return;
  const std::string proof = key_in(query.payload).value_or("");
  if (const auto allowed = context_.gate.admit({CommandKind::keys, "list-keys", {}, proof});
      !allowed) {
    return respond.for_all_members(encoded({.message = allowed.error()}));
  }
  if (options_.keyring.empty()) {
    return respond.for_all_members(
        encoded({.message = "Keyring is empty (encryption not enabled)"}));
  }
  // A relay encrypts the response again with its own primary key. During a change, the engine may
  // already use another one.
  const bool encrypted_with_primary = !query.relayed && !changes_.busy();
  std::vector<std::string> texts;
  for (const AesKey& key : options_.keyring.keys()) {
    const bool disclosed = (encrypted_with_primary && key == options_.keyring.primary()) ||
                           std::ranges::count(gossiped_, key) != 0;
    texts.push_back(disclosed ? base64_encode(as_text(key.bytes())) : key_fingerprint(key));
  }
  const std::vector<std::string_view> keys(texts.begin(), texts.end());
  KeyResponse response{.primary_key = keys.front(), .result = true};
  std::string answer = encoded(response, keys);
  // Truncate the list as Serf does: start with the largest number of keys that could fit, and
  // remove one at a time until the response fits. All hosted members send the same list.
  std::size_t count = std::min(keys.size(), options_.response_bytes_max / 25);
  while (!respond.fits(answer.size()) && count > 0) {
    const std::string message =
        format_text("truncated key list response, showing first {} of {} keys", count, keys.size());
    response.message = message;
    answer = encoded(response, std::span(keys).first(count));
    response.message = {};
    --count;
  }
  respond.for_all_members(answer);
}

void KeyManager::change(KeyChange change, const std::string& base64_key, Done done, Origin origin) {
  if (origin == Origin::client ? !allows_queries() : options_.plaintext)
    return done({}, {ErrorCode::denied, std::string(refusal())});
  const auto raw = base64_decode(base64_key);
  if (!raw) return done({}, {ErrorCode::invalid, raw.error()});
  if (origin == Origin::client) {
    const std::string denial = context_.gate.check({CommandKind::keys, to_text(change), {}, *raw});
    if (!denial.empty()) return done({}, {ErrorCode::denied, denial});
  }
  std::vector<std::byte> buffer(64 + raw->size());
  Writer out{MutableBytes(buffer)};
  encode(KeyRequest{as_bytes(*raw)}, out);
  requests_.add({.name = query_name(to_text(change)),
                 .payload = std::string(as_text(out.written())),
                 .lists = false,
                 .done = std::move(done)});
}

void KeyManager::list(Done done, const std::string& base64_proof, Origin origin) {
  const auto proof = base64_decode(base64_proof);
  if (!proof) return done({}, {ErrorCode::invalid, proof.error()});
  if (origin == Origin::client) {
    const std::string denial = context_.gate.check({CommandKind::keys, "list-keys", {}, *proof});
    if (!denial.empty()) return done({}, {ErrorCode::denied, denial});
  }
  std::vector<std::byte> buffer(64 + proof->size());
  Writer out{MutableBytes(buffer)};
  encode(proof->empty() ? KeyRequest{} : KeyRequest{as_bytes(*proof)}, out);
  requests_.add({.name = query_name("list-keys"),
                 .payload = std::string(as_text(out.written())),
                 .lists = true,
                 .done = std::move(done)});
}

void KeyManager::ask(const ClusterRequest& cluster_request) {
  outcome_ = {};
  if (cluster_request.lists) outcome_.keys.emplace();
  send_query({});
}

void KeyManager::send_query(std::vector<std::string> missing) {
  const bool is_retry = !missing.empty();
  const ClusterRequest& request = requests_.current();
  ticket_ = 0;
  const QueryTicket ticket = query_manager_.send_query(
      {.name = request.name, .payload = request.payload, .nodes = std::move(missing)},
      {.on_ack = {},
       .on_response = [this](std::string_view from,
                             std::string_view payload) { on_response(from, payload); },
       .on_done =
           [this] {
             ticket_ = 0;
             retry_missing();
           }},
      [this, is_retry](const Error& error) {
        if (!error.empty()) return end_request(is_retry ? outcome_error() : error);
        // Count live members as memberlist does, including those that are leaving.
        if (!is_retry) outcome_.num_nodes = members_.living();
      });
  if (ticket != 0) ticket_ = ticket;  // otherwise the query was rejected synchronously
}

// Gossip does not repair a query. The retry names its receivers, because the other members would
// deny a signed request as a replay.
void KeyManager::retry_missing(MembersMirror::Walk walk, std::vector<std::string> missing) {
  const bool more =
      members_.visit_more(walk, MembersMirror::rows_per_poll, [&](const MemberView& row) {
        if (missing.size() <= retried_members_max && is_live_status(row.status) &&
            !responders_.contains(to_number(hash_name(row.name))))
          missing.emplace_back(row.name);
      });
  if (more) return void(context_.timers.after({}, [=, this] { retry_missing(walk, missing); }));
  // A large cluster loses members during every request. They count like those that have departed
  // before it, unless the requester may be in a minority.
  const std::uint64_t remaining = outcome_.num_resp + missing.size();
  if (remaining > outcome_.num_nodes ||
      (missing.size() <= retried_members_max && 2 * outcome_.num_resp > outcome_.num_nodes))
    outcome_.num_nodes = remaining;
  std::erase_if(missing, [this](const std::string& name) { return !retried_.insert(name).second; });
  if (missing.empty() || retried_.size() > retried_members_max) return end_request(outcome_error());
  send_query(std::move(missing));
}

Error KeyManager::outcome_error() const {
  if (outcome_.num_err != 0)
    return format_text("{}/{} nodes reported failure", outcome_.num_err, outcome_.num_nodes);
  if (outcome_.num_resp == outcome_.num_nodes) return {};
  return {ErrorCode::timeout,
          format_text("{}/{} nodes reported success", outcome_.num_resp, outcome_.num_nodes)};
}

void KeyManager::on_response(std::string_view from, std::string_view payload) {
  if (!responders_.insert(to_number(hash_name(from))).second) return;
  ++outcome_.num_resp;
  const std::string member(from);
  const auto record_error = [&](std::string message) {
    ++outcome_.num_err;
    outcome_.messages[member] = std::move(message);
  };
  if (payload.empty() || payload.front() != static_cast<char>(SerfType::key_response)) {
    record_error("Invalid key query response type: " + go_bytes(payload));
  } else if (const auto response = decode_key_response(as_bytes(payload.substr(1))); !response) {
    record_error("Failed to decode key query response: " + go_bytes(payload));
  } else {
    if (!response->result) record_error(std::string(response->message));
    if (response->result && !response->message.empty()) {
      outcome_.messages[member] = response->message;
      context_.log.refused("key-response").warn("serf: {}", response->message);
    }
    if (outcome_.keys) {
      response->keys.for_each([&](Bytes key) { ++(*outcome_.keys)[std::string(as_text(key))]; });
    }
  }
  // After a join or a retry, equal counts may hide a missing member.
  if (outcome_.num_resp != outcome_.num_nodes || members_.living() > outcome_.num_nodes ||
      !retried_.empty())
    return;
  if (ticket_ != 0) query_manager_.forget(std::exchange(ticket_, 0));
  end_request(outcome_error());
}

void KeyManager::end_request(const Error& error) {
  if (outcome_.keys) {
    for (const AesKey& key : options_.keyring.keys()) {
      const auto withheld = outcome_.keys->extract(key_fingerprint(key));
      if (withheld) (*outcome_.keys)[base64_encode(as_text(key.bytes()))] += withheld.mapped();
    }
  }
  responders_.clear();
  retried_.clear();
  const KeyOutcome outcome = std::exchange(outcome_, {});
  requests_.end(
      [&](const ClusterRequest& cluster_request) { cluster_request.done(outcome, error); });
}

}  // namespace starling::member
