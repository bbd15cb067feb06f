#include "core/shard/rekey.h"

#include <algorithm>

#include "core/exchange/digest_sync.h"
#include "core/node/route.h"
#include "core/node/row_digest.h"
#include "core/node/shard_requests.h"

namespace starling {

namespace {

// Rows added to the new digest per poll. Each takes a few hundred nanoseconds.
constexpr std::uint32_t rekey_rows_per_poll = 4'096;
constexpr Duration rekey_batch_interval = std::chrono::milliseconds(1);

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

Keyring read_keyring(Bytes bytes) {
  Keyring keyring;
  while (!bytes.empty()) {
    const std::size_t size = std::to_integer<std::size_t>(bytes.front());
    CHECK(size < bytes.size());
    const auto key = AesKey::from(bytes.subspan(1, size));
    CHECK(key.has_value());
    CHECK(keyring.add(*key).has_value());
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

void install_keyring(ShardState& shard, const Keyring& keyring) {
  shard.keyring = keyring;
  shard.cipher.rekey(shard.keyring);
}

// Publishes to the other shards whether this shard's digest is complete.
void publish_digest_epoch(ShardState& shard) {
  if (shard.alone()) return;
  const std::uint32_t under = static_cast<std::uint32_t>(shard.key_change.number) * 2;
  shard.view->shard(shard.id).digest_epoch.store(shard.sync->complete() ? under : under + 1,
                                                 std::memory_order_relaxed);
}

void begin_new_digest(ShardState& shard, Instant now) {
  if (!shard.sync) return;
  SyncState& sync = *shard.sync;
  sync.digested_end = 0;
  publish_digest_epoch(shard);
  sync.quiet_until = now + shard.options.swim.push_pull_interval;
  sync.digest.rekey(DigestKey(shard.keyring.primary().bytes()));
  sync.digest.drop_coded_symbols();
  sync.encoded_end = 0;
  end_exchange(shard, now);
  rekey_digest_more(shard, now);
}

// Sends the current keyring, which on a retry may be newer than the request.
void send_keys(ShardState& shard, ShardId shard_id, std::uint64_t request) {
  std::array<std::byte, keyring_bytes_max> buffer;
  post(shard, shard_id,
       shard_messages::Keys{.request = request,
                            .number = shard.key_change.number,
                            .keyring = write_keyring(shard.keyring, buffer)});
  wipe(buffer);
}

}  // namespace

void change_keys(ShardState& shard, Instant now, std::uint64_t request_id,
                 const commands::ChangeKeys& command) {
  const auto refuse = [&](std::string_view why) {
    shard.report.done(now, request_id, CommandResult::key_refused, 0, why);
  };
  if (shard.keyring.empty()) return refuse("No keyring to modify (encryption not enabled)");
  const std::optional<AesKey> key = AesKey::from(command.key);
  if (!key) return refuse("key size must be 16, 24 or 32 bytes");
  if (request_pending(shard, Purpose::keys)) {
    return shard.report.done(now, request_id, CommandResult::no_capacity, 0,
                             "another key change is in progress");
  }
  Keyring keyring = shard.keyring;
  using Change = commands::ChangeKeys::Change;
  const auto changed = command.change == Change::install ? keyring.add(*key)
                       : command.change == Change::use   ? keyring.use(*key)
                                                         : keyring.remove(*key);
  if (!changed) return refuse(keyring_error_text(changed.error()));
  const bool another_primary = !(keyring.primary() == shard.keyring.primary());
  ++shard.key_change.number;
  install_keyring(shard, keyring);
  if (another_primary) begin_new_digest(shard, now);
  if (shard.sync) publish_digest_epoch(shard);
  if (shard.alone()) return shard.report.done(now, request_id, CommandResult::ok);
  shard.key_change.request_id = request_id;
  request_from_shards(shard, now, Purpose::keys, other_shards(shard), send_keys);
}

void install_shard_keys(ShardState& shard, Instant now, ShardId from,
                        const shard_messages::Keys& message) {
  // A keyring may arrive twice, but an older one never follows a newer one.
  if (shard.key_change.number != message.number) {
    shard.key_change.number = message.number;
    const Keyring keyring = read_keyring(message.keyring);
    const bool another_primary = !(keyring.primary() == shard.keyring.primary());
    install_keyring(shard, keyring);
    if (another_primary) begin_new_digest(shard, now);
    if (shard.sync) publish_digest_epoch(shard);
  }
  post(shard, from, shard_messages::KeysApplied{.request = message.request});
}

void on_shard_keys_installed(ShardState& shard, Instant now, ShardId from,
                             const shard_messages::KeysApplied& message) {
  if (!record_shard_response(shard, Purpose::keys, from, message.request)) return;
  shard.report.done(now, std::exchange(shard.key_change.request_id, 0), CommandResult::ok);
}

void rekey_digest_more(ShardState& shard, Instant now) {
  SyncState& sync = *shard.sync;
  const auto slots = static_cast<std::uint32_t>(shard.members.slots_end());
  const std::uint32_t end = std::min(slots, sync.digested_end + rekey_rows_per_poll);
  for (std::uint32_t i = std::exchange(sync.digested_end, end); i < end; ++i) {
    const DigestTerm term = term_of_row(shard, Slot{i});
    if (term != DigestTerm{}) sync.digest.add(term, DigestTable::InCodedSymbols::no);
  }
  if (end == slots) {
    sync.digested_end = UINT32_MAX;
    return publish_digest_epoch(shard);
  }
  shard.wheel.arm(timer(FixedTimer::digest_rekey), now + rekey_batch_interval);
}

}  // namespace starling
