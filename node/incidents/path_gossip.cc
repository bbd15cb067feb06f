#include "node/incidents/path_gossip.h"

#include "core/swim/versions.h"
#include "node/member/log/trace_log.h"

namespace starling::incidents {
namespace {

using namespace std::chrono_literals;

constexpr int push_fanout = 3, fast_pushes = 3;
constexpr Duration fast_push_interval = 200ms, push_interval = 1s;
// The engine repeats the report of a degraded path. It finds a narrow one only during a transfer.
constexpr Duration path_lifetime = 3 * path_report_interval, narrow_path_lifetime = 2min;

bool is_later(std::uint16_t version, std::uint16_t known) {
  return static_cast<std::int16_t>(version - known) > 0;
}

}  // namespace

HostId host_id(std::string_view name) {
  return static_cast<HostId>(to_number(hash_name(name)) >> 32);
}

bool is_hosted(const Versions& versions) {
  return speaks_extensions(versions) &&
         (versions.abilities & (ability_heartbeats | ability_log_relay)) == 0;
}

PathGossip::PathGossip(member::Member& member, std::uint64_t seed, std::function<void()> on_change)
    : member_(member), on_change_(std::move(on_change)), rng_(seed) {
  member.direct().read({DirectMessageKind::shared_paths}, [this](const ReplyTo& from, Bytes bytes) {
    if (const auto message = read_message<SharedPaths>(bytes); message && !from.fleet)
      message->paths.for_each([this](const SharedPath& path) { merge(path); });
  });
}

void PathGossip::on_trace(const events::Trace& trace) {
  if (trace.kind == TraceKind::path_degraded || trace.kind == TraceKind::path_recovered) {
    // A slow path loses nothing, and stays slow for a minute after a single pause.
    const PathState state = member::path_state_from(trace.text).value_or(PathState::healthy);
    report(trace.name, state == PathState::slow ? PathState::healthy : state, false);
  } else if (trace.kind == TraceKind::path_narrow) {
    member_.mirror().any_of({.statuses = {MemberStatus::alive}, .with = ability_log_relay},
                            [&](const member::MemberView& row) {
                              if (row.endpoint == trace.endpoint)
                                report(row.name, PathState::healthy, true);
                              return row.endpoint == trace.endpoint;
                            });
  }
}

void PathGossip::report(std::string_view target, PathState state, bool narrow) {
  // The paths to a gateway's members would displace all others, and the gateway has its own.
  if (is_hosted(member_.mirror().find(target).value_or(member::MemberView{}).versions)) return;
  const Duration lifetime = narrow ? narrow_path_lifetime : path_lifetime;
  // The time orders the reports of different runs.
  SharedPath path{host_id(member_.name()),
                  host_id(target),
                  state,
                  narrow,
                  static_cast<std::uint16_t>(context_.time().us / (SharedPath::tick / 1us)),
                  static_cast<std::uint16_t>(lifetime / SharedPath::tick)};
  const auto found = entries_.find({sample_key(path.observer, path.target), narrow});
  const SharedPath* const known = found == entries_.end() ? nullptr : &found->second.path;
  if (state == PathState::healthy && !narrow && (known == nullptr || known->state == state)) return;
  if (known != nullptr && !is_later(path.version, known->version))
    path.version = static_cast<std::uint16_t>(known->version + 1);
  merge(path);
}

void PathGossip::merge(const SharedPath& path) {
  const std::uint64_t key = sample_key(path.observer, path.target);
  if (key > key_max() || path.ticks_left == 0) return;
  const auto [entry, added] = entries_.try_emplace({key, path.narrow});
  if (!added && !is_later(path.version, entry->second.path.version)) return;
  const bool changed = added || entry->second.path.state != path.state;
  const Instant now = context_.host.now();
  // Each hop takes a tick, so that a copy in transit cannot keep an entry alive.
  entry->second = {path, now + (path.ticks_left - 1) * SharedPath::tick};
  if (entries_.size() > SharedPaths::paths_max) entries_.erase(std::prev(entries_.end()));
  if (!changed) return;
  changed_at_ = now;
  push_.at(pushed_at_ + fast_push_interval);
  on_change_();
}

void PathGossip::push() {
  const Instant now = pushed_at_ = context_.host.now();
  if (std::erase_if(entries_, [now](const auto& entry) { return entry.second.expires_at <= now; }))
    on_change_();
  if (entries_.empty() || member_.has_ended()) return;
  push_.after(now < changed_at_ + fast_pushes * fast_push_interval ? fast_push_interval
                                                                   : push_interval);
  std::string message = encode_fields(SharedPaths{});
  field::Appender out{message};
  for (auto& [key, entry] : entries_) {
    entry.path.ticks_left = static_cast<std::uint16_t>((entry.expires_at - now) / SharedPath::tick);
    write_fields(entry.path, out);
  }
  for (int peer = 0; peer < push_fanout; ++peer) {
    member_.mirror().any_of(
        {.statuses = {MemberStatus::alive}, .with = ability_heartbeats, .start = rng_.next()},
        [&](const member::MemberView& row) {
          if (row.name != member_.name()) member_.direct().send(row.name, as_bytes(message));
          return row.name != member_.name();
        });
  }
}

std::vector<DegradedPath> PathGossip::degraded() const {
  std::vector<DegradedPath> paths;
  for (const auto& [key, entry] : entries_) {
    const SharedPath& path = entry.path;
    if (path.narrow != (path.state != PathState::healthy))
      paths.push_back({path.observer, path.target, path.state});
  }
  return paths;
}

std::uint64_t PathGossip::key_max() const {
  return entries_.size() < SharedPaths::paths_max ? UINT64_MAX : entries_.rbegin()->first.first;
}

}  // namespace starling::incidents
