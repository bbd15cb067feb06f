#include "core/keys/keys.h"

#include <algorithm>

#include "core/keys/state.h"
#include "core/state/route.h"
#include "core/state/shard_requests.h"

namespace starling {

namespace {

// Size of a keyring in a shard message, where each key is prefixed by its length.
constexpr std::size_t keyring_bytes_max = Keyring::keys_max * (1 + AesKey::bytes_max);

Bytes write_keyring(const Keyring& keyring, std::span<std::byte, keyring_bytes_max> buffer) {
  std::size_t at = 0;
  for (const AesKey& key : keyring.keys()) {
    buffer[at++] = static_cast<std::byte>(key.bytes().size());
    std::ranges::copy(key.bytes(), buffer.begin() + static_cast<std::ptrdiff_t>(at));
    at += key.bytes().size();
  }
  return Bytes(buffer).first(at);
}

// Returns an empty keyring if `bytes` is malformed.
Keyring read_keyring(Bytes bytes) {
  Keyring keyring;
  while (!bytes.empty()) {
    const std::size_t size = std::to_integer<std::size_t>(bytes.front());
    if (size >= bytes.size()) return {};
    const auto key = AesKey::from(bytes.subspan(1, size));
    if (!key || !keyring.add(*key)) return {};
    bytes = bytes.subspan(1 + size);
  }
  return keyring;
}

// Returns Serf's message for `error`.
std::string_view keyring_error_text(KeyringError error) {
  switch (error) {
    case KeyringError::full:
      return to_text(error);
    case KeyringError::not_found:
      return "Requested key is not in the keyring";
    case KeyringError::is_primary:
      return "Removing the primary key is not allowed";
  }
  return {};
}

std::expected<Keyring, std::string_view> keyring_after(Keyring keyring,
                                                       const commands::ChangeKeys& command) {
  using Change = commands::ChangeKeys::Change;
  if (command.change == Change::replace) {
    keyring = read_keyring(command.key);
    if (keyring.empty()) return std::unexpected("the new keyring is empty or malformed");
    return keyring;
  }
  const std::optional<AesKey> key = AesKey::from(command.key);
  if (!key) return std::unexpected("key size must be 16, 24 or 32 bytes");
  const auto changed = command.change == Change::install ? keyring.add(*key)
                       : command.change == Change::use   ? keyring.use(*key)
                                                         : keyring.remove(*key);
  if (!changed) return std::unexpected(keyring_error_text(changed.error()));
  return keyring;
}

void install_keyring(KeyState& keys, const Keyring& keyring) {
  keys.keyring = keyring;
  keys.shard.cipher.rekey(keys.keyring);
}

void install_label(KeyState& keys, Instant now, std::string_view label) {
  if (label == keys.shard.policy.label.label) return;  // the request may be repeated
  keys.shard.cell_entered_at = now;
  keys.shard.query_queue.prune(0);
  keys.shard.event_queue.prune(0);
  if (keys.shard.log_listener != nullptr) keys.shard.log_listener->on_cell_changed(now);
  std::ranges::copy(label, keys.label.begin());
  keys.shard.policy.label.label = {keys.label.data(), label.size()};
}

// Sends the current keyring, which on a retry may be newer than the request.
void send_keys(KeyState& keys, ShardId shard_id, std::uint64_t request) {
  std::array<std::byte, keyring_bytes_max> buffer;
  post(keys.shard, shard_id,
       key_messages::Keys{.request = request,
                          .number = keys.change.number,
                          .keyring = write_keyring(keys.keyring, buffer)});
  wipe(buffer);
}

}  // namespace

void change_keys(KeyState& keys, Instant now, std::uint64_t request_id,
                 const commands::ChangeKeys& command) {
  ShardState& shard = keys.shard;
  const auto refuse = [&](std::string_view why) {
    shard.report.done(now, request_id, CommandResult::key_refused, 0, why);
  };
  if (keys.keyring.empty()) return refuse("No keyring to modify (encryption not enabled)");
  if (request_pending(shard, Purpose::keys)) {
    return shard.report.done(now, request_id, CommandResult::no_capacity, 0,
                             "another key change is in progress");
  }
  const auto changed = keyring_after(keys.keyring, command);
  if (!changed) return refuse(changed.error());
  const Keyring& keyring = *changed;
  const auto is_kept = [&](const AesKey& key) { return keyring.contains(key); };
  if (!std::ranges::all_of(keys.keyring.keys(), is_kept)) shard.listener->on_key_removed();
  ++keys.change.number;
  install_keyring(keys, keyring);
  if (shard.alone()) return shard.report.done(now, request_id, CommandResult::ok);
  keys.change.request_id = request_id;
  request_from_shards(
      shard, now, Purpose::keys, other_shards(shard),
      [&keys](ShardState&, ShardId to, std::uint64_t number) { send_keys(keys, to, number); });
}

void set_label(KeyState& keys, Instant now, std::uint64_t request_id,
               const commands::SetLabel& command) {
  ShardState& shard = keys.shard;
  // The sizes of queues and packets depend on that of the label.
  if (command.label.size() != shard.options.label.size())
    return shard.report.done(now, request_id, CommandResult::refused);
  if (request_pending(shard, Purpose::keys))
    return shard.report.done(now, request_id, CommandResult::no_capacity);
  install_label(keys, now, command.label);
  if (shard.alone()) return shard.report.done(now, request_id, CommandResult::ok);
  keys.change.request_id = request_id;
  request_from_shards(
      shard, now, Purpose::keys, other_shards(shard),
      [](ShardState& own, ShardId to, std::uint64_t number) {
        post(own, to, key_messages::Label{.request = number, .label = own.policy.label.label});
      });
}

void install_shard_keys(KeyState& keys, ShardId from, const key_messages::Keys& message) {
  // A keyring may arrive twice, but an older one never follows a newer one.
  if (keys.change.number != message.number) {
    keys.change.number = message.number;
    const Keyring keyring = read_keyring(message.keyring);
    install_keyring(keys, keyring);
  }
  post(keys.shard, from, key_messages::KeysApplied{.request = message.request});
}

void on_shard_keys_installed(KeyState& keys, Instant now, ShardId from,
                             const key_messages::KeysApplied& message) {
  if (!record_shard_response(keys.shard, Purpose::keys, from, message.request)) return;
  keys.shard.report.done(now, std::exchange(keys.change.request_id, 0), CommandResult::ok);
}

namespace {

struct KeyMessageVisitor {
  KeyState& keys;
  Instant now;
  ShardId from;

  void operator()(const key_messages::Keys& incoming) { install_shard_keys(keys, from, incoming); }
  void operator()(const key_messages::Label& incoming) {
    install_label(keys, now, incoming.label);
    post(keys.shard, from, key_messages::KeysApplied{.request = incoming.request});
  }
  void operator()(const key_messages::KeysApplied& incoming) {
    on_shard_keys_installed(keys, now, from, incoming);
  }
};

}  // namespace

KeyState::KeyState(const ComponentSetup& setup)
    : shard(setup.shard), keyring(setup.given.keyring) {}

Component<KeyState> make_keys(const ComponentSetup& setup) {
  return own_component(std::make_unique<KeyState>(setup));
}

void on_shard_message(KeyState& keys, Instant now, ShardId from, Bytes record) {
  std::visit(KeyMessageVisitor{keys, now, from}, key_messages::Codec::read(record));
}

}  // namespace starling
