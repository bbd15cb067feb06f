#include "node/member/services/kv_service.h"

#include "core/swim/versions.h"
#include "node/member/base/address_text.h"
#include "node/member/base/go_text.h"
#include "wire/stamp.h"

namespace starling::member {

namespace {

void read_kv_messages(DirectDispatcher& dispatcher, const DirectDispatcher::Reader& reader) {
  using enum DirectMessageKind;
  dispatcher.read({kv_probe, kv_offer, kv_state, kv_invitation, kv_taken, kv_pull}, reader);
}

kv::KvReplica::Options with_kv_policy(kv::KvReplica::Options options, Context& context) {
  if (!context.gate.enabled()) return options;
  options.admit = [&context](kv::MapEntry& entry, bool from_file) {
    // What has expired in this member's own file stays expired, even if the clock is slow now.
    const std::uint64_t now_us = from_file && entry.deleted ? UINT64_MAX : context.time().us;
    const auto denial = verify_entry(context.gate.verifier(), now_us, entry);
    if (denial) context.gate.deny({CommandKind::kv_set, entry.key}, *denial);
    return !denial;
  };
  // A peer with the same policy would deny the others, and so never take custody of the store.
  options.may_serve = [&context](const kv::MapEntry& entry) {
    return is_still_allowed(context.gate.verifier(), entry);
  };
  return options;
}

}  // namespace

KvService::KvService(Member& member, kv::KvReplica::Options options, Callbacks callbacks,
                     std::optional<kv::MapFile> file)
    : member_(member),
      context_(member.context()),
      callbacks_(std::move(callbacks)),
      replica_(with_kv_policy(std::move(options), context_), member.direct(), *this,
               std::move(file), time()),
      outbox_(std::make_shared<Outbox>(context_, [this](const events::Done& done) {
        replica_.on_broadcast_done(done.result == CommandResult::ok);
        after_input();
      })) {
  member_.attach(*this);
  read_kv_messages(member_.direct(), [this](const ReplyTo& from, Bytes message) {
    replica_.take(from, message, time());
    after_input();
  });
  if (const std::size_t living = member_.mirror().living(); living > 1) {
    replica_.set_members(living, context_.host.now());
  }
  after_input();
}

KvService::~KvService() {
  outbox_->detach();
  context_.timers.cancel(tick_timer_);
  read_kv_messages(member_.direct(), {});
  member_.detach(*this);
}

kv::KvReplica::Time KvService::time() const {
  const Instant now = context_.host.now();
  const std::uint64_t wall_us = context_.host.wall_us();
  const ClusterTime time = context_.engine.cluster_time(now, wall_us);
  return {.now = now,
          .clock = kv::Timestamp{time.us},
          .confirmed = time.confirmed,
          .correction_us = static_cast<std::int64_t>(time.us - wall_us)};
}

std::expected<kv::MapEntry, Error> KvService::write(const kv::LwwMap::Write& write) {
  const kv::KvReplica::Time now = time();
  const std::uint64_t now_us = kv::to_number(now.clock);
  std::string writer;
  kv::MapEntry next =
      signed_entry(write, now_us, writer)
          .value_or(kv::MapEntry{.key = write.key,
                                 .value = write.deletes ? std::string_view() : write.value,
                                 .writer = {},
                                 .deleted = write.deletes,
                                 .lifetime = write.ttl});
  if (Gate& gate = context_.gate; gate.enabled()) {
    auto denial = verify_entry(gate.verifier(), now_us, next);
    if (kv::to_number(next.timestamp) > now_us + Verifier::skew_us_max)
      denial = Denial::issued_in_future;
    if (next.deleted && !write.deletes) denial = Denial::expired;
    if (denial)
      return std::unexpected(
          Error{ErrorCode::denied, gate.deny({CommandKind::kv_set, write.key}, *denial)});
  }
  auto entry = replica_.write({.key = next.key,
                               .value = next.value,
                               .writer = next.writer,
                               .deletes = next.deleted,
                               .ttl = next.lifetime,
                               .timestamp = next.timestamp},
                              now);
  after_input();
  return entry;
}

std::expected<void, Error> KvService::prepare_read() {
  return replica_.prepare_read(context_.host.now());
}

std::string KvService::loading() const {
  if (replica_.ready()) return {};
  if (context_.fleet != nullptr && !context_.fleet->remote_peers()) {
    return "loading the KV store: no other cell has been reached; check the backbone port, or "
           "restart this agent if they are gone";
  }
  const std::optional<Endpoint> peer = replica_.awaited_peer();
  return "loading the KV store: " + replica_.waits_for() +
         (peer ? " address=" + format_endpoint(*peer) : "");
}

// Hosted members have no replica.
void KvService::on_member(const events::Member& event) {
  const bool other = is_live_status(event.status) && event.change != MemberEventKind::reap &&
                     event.name != member_.name();
  const bool has_store =
      (event.versions.abilities & (ability_log_relay | ability_lacks_kv)) == ability_log_relay;
  const Kind kind = !other                            ? Kind::other
                    : context_.host.hosts(event.name) ? Kind::hosted
                    : has_store                       ? Kind::replica
                                                      : Kind::other;
  if (event.number >= kinds_.size()) kinds_.resize(event.number + 1);
  const Kind before = std::exchange(kinds_[event.number], kind);
  hosted_ = hosted_ + (kind == Kind::hosted) - (before == Kind::hosted);
  replicas_ = replicas_ + (kind == Kind::replica) - (before == Kind::replica);
  count_members();
}

void KvService::count_members() {
  const bool remote = context_.fleet != nullptr && context_.fleet->has_remote_peers();
  replica_.set_members(member_.mirror().living() - hosted_ + (remote ? 1 : 0), context_.host.now(),
                       remote || replicas_ > 0);
  after_input();
}

bool KvService::take(const events::User& event) {
  if (stamp_kind(event.stamp) != StampKind::kv) return false;
  replica_.take_broadcast(event.payload, time());
  after_input();
  return true;
}

void KvService::on_search(ClusterSearch) {
  replica_.on_holders(context_.host.now());
  after_input();
}

// A member without a replica acks the log too, but a replica that starts later skips it. While a
// peer's consumer is paused, its replica lacks the acked writes.
Handover KvService::handover() const {
  const bool unshared = replica_.has_unshared_writes();
  if (!unshared && !replica_.has_unconfirmed_writes()) return Handover::acked;
  if (replica_.offer_was_refused()) return Handover::refused;
  if (unshared && context_.fleet != nullptr &&
      context_.fleet->without_remote_ack() == Handover::unacked)
    return Handover::unacked;
  const Handover result = member_.without_ack(ability_lacks_kv);
  return result == Handover::unacked && !unshared ? Handover::no_peer : result;
}

Handover KvService::offer() {
  if (replica_.offer(context_.host.now(), contact())) return Handover::acked;
  if (context_.fleet != nullptr && context_.fleet->without_remote_ack() == Handover::unacked)
    return Handover::unacked;
  return member_.without_ack(ability_lacks_kv);
}

void KvService::after_input() {
  using Counters = kv::KvReplica::Counters;
  const auto warn_of = [this](std::uint64_t Counters::*counter, const char* key, const char* text) {
    const std::uint64_t count = replica_.counters().*counter;
    if (std::exchange(logged_.*counter, count) < count)
      context_.log.refused(key).warn("agent: kv: {}", text);
  };
  warn_of(&Counters::entries_refused, "limit:kv_store",
          "store full, rejecting remote writes; raise kv_keys_max or kv_bytes_max");
  warn_of(&Counters::timestamps_rejected, "kv-timestamp",
          "Rejected a timestamp above the limit; look for a peer that has a wrong clock or forges "
          "entries");
  warn_of(&Counters::timestamps_lowered, "kv-correction",
          "Corrected timestamps from the future; if agents have stopped while the time was wrong, "
          "restart them now or delete their KV files");
  warn_of(&Counters::stale_entries_kept, "kv-stale",
          "Kept the last entries of the stale file, which the peers may lack; check for keys that "
          "were deleted since");
  const Instant next = replica_.next_deadline();
  if (next == Instant::max() || (tick_timer_ != 0 && tick_at_ <= next)) return;
  context_.timers.cancel(tick_timer_);
  tick_at_ = next;
  tick_timer_ = context_.timers.at(next, [this] {
    tick_timer_ = 0;
    replica_.poll(time());
    after_input();
  });
}

void KvService::broadcast(const commands::UserEvent& event) {
  outbox_->send(event);
  context_.commands.flush();
}

void KvService::on_change(const kv::MapEntry& entry) {
  if (callbacks_.on_change) callbacks_.on_change(entry);
}

std::optional<kv::KvReplica::Holders> KvService::holders(std::size_t local_max) {
  if (callbacks_.has_members ? !callbacks_.has_members() : member_.mirror().living() <= 1)
    return std::nullopt;
  auto remote =
      context_.fleet != nullptr ? context_.fleet->remote_peers() : std::vector<Endpoint>();
  if (!remote) return std::nullopt;
  kv::KvReplica::Holders holders{.remote = std::move(*remote)};
  // Only the first member of a node relays. Each member takes another sample.
  member_.mirror().any_of(
      {.statuses = {MemberStatus::alive, MemberStatus::leaving},
       .with = ability_log_relay,
       .without = ability_lacks_kv,
       .start = member_.mirror().living() > local_max ? to_number(hash_name(member_.name())) : 0},
      [&](const MemberView& row) {
        if (row.name != member_.name()) holders.local.push_back(row.endpoint);
        return holders.local.size() == local_max;
      });
  return holders;
}

std::optional<Endpoint> KvService::contact() {
  return context_.fleet != nullptr ? context_.fleet->random_contact() : std::nullopt;
}

void KvService::on_ready() {
  if (callbacks_.on_ready) callbacks_.on_ready();
}

void KvService::on_future_entry(const kv::MapEntry& entry) {
  context_.log.refused("kv-future")
      .warn(
          "agent: kv: Signed entry is from the future, so other replicas reject it: key={} "
          "signer={}; write the key again, and replace the signing key",
          go_quote(entry.key), go_quote(writer_text(entry.writer)));
}

void KvService::on_writes_discarded(std::size_t count, std::string_view key) {
  context_.log.refused("limit:kv_downtime")
      .warn(
          "agent: kv: Stale file has writes that the store lacks: keys={} first={}; unless they "
          "were deleted, restore them from the file that was set aside",
          count, go_quote(key));
}

void KvService::on_file_discarded() {
  if (callbacks_.on_file_discarded) callbacks_.on_file_discarded();
}

}  // namespace starling::member
