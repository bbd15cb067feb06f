#include "member/services/kv_service.h"

#include "wire/stamp.h"

namespace starling::member {

namespace {

void read_kv_messages(DirectDispatcher& dispatcher, const DirectDispatcher::Reader& reader) {
  dispatcher.read({DirectMessageKind::kv_checksums, DirectMessageKind::key_versions,
                   DirectMessageKind::kv_entries, DirectMessageKind::key_request},
                  reader);
}

}  // namespace

KvService::KvService(Member& member, kv::KvReplica::Options options, Callbacks callbacks,
                     std::optional<kv::MapFile> file)
    : member_(member),
      context_(member.context()),
      callbacks_(std::move(callbacks)),
      replica_(std::move(options), member.direct(), *this, std::move(file), time()) {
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
  *self_ = nullptr;
  context_.timers.cancel(tick_timer_);
  read_kv_messages(member_.direct(), {});
  member_.detach(*this);
}

kv::KvReplica::Time KvService::time() const {
  return {.now = context_.host.now(), .clock = kv::Timestamp{context_.host.wall_us()}};
}

std::expected<kv::MapEntry, kv::Error> KvService::write(const kv::LwwMap::Write& write) {
  auto entry = replica_.write(write, time());
  after_input();
  return entry;
}

std::expected<void, kv::Error> KvService::prepare_read() {
  return replica_.prepare_read(context_.host.now());
}

void KvService::on_member(const events::Member&) {
  replica_.set_members(member_.mirror().living(), context_.host.now());
  after_input();
}

bool KvService::take(const events::User& event) {
  if (stamp_kind(event.stamp) != StampKind::kv) return false;
  replica_.take_broadcast(event.payload, time());
  after_input();
  return true;
}

void KvService::on_joined() {
  replica_.on_joined(context_.host.now());
  after_input();
}

void KvService::after_input() {
  const std::uint64_t refused = replica_.counters().entries_refused;
  if (std::exchange(refused_logged_, refused) < refused) {
    context_.log.refused("limit:kv_store")
        .warn("agent: kv: store full, rejecting remote writes; raise kv_keys_max or kv_bytes_max");
  }
  const std::uint64_t rejected = replica_.counters().timestamps_rejected;
  if (std::exchange(timestamps_logged_, rejected) < rejected) {
    context_.log.refused("kv-timestamp")
        .warn(
            "agent: kv: Rejected a timestamp above the limit; look for a peer that forges entries, "
            "and check this host's clock");
  }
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
  context_.commands.send(event, [self = self_](const events::Done& done) {
    if (*self == nullptr) return;
    (*self)->replica_.on_broadcast_done(done.result == CommandResult::ok);
    (*self)->after_input();
  });
}

void KvService::on_change(const kv::MapEntry& entry) {
  if (callbacks_.on_change) callbacks_.on_change(entry);
}

void KvService::on_ready() {
  if (callbacks_.on_ready) callbacks_.on_ready();
}

void KvService::on_file_discarded() {
  if (callbacks_.on_file_discarded) callbacks_.on_file_discarded();
}

}  // namespace starling::member
