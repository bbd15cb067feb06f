#include "core/api/options.h"

#include "core/base/token_bucket.h"
#include "core/serf/event_limits.h"
#include "core/swim/admission.h"
#include "core/transport/path.h"
#include "wire/tags.h"

namespace starling {

using std::chrono::milliseconds;
using std::chrono::seconds;

std::optional<Profile> profile_from(std::string_view text) {
  if (text == "lan") return Profile::lan;
  if (text == "wan") return Profile::wan;
  if (text == "local") return Profile::local;
  return std::nullopt;
}

SwimOptions SwimOptions::of(Profile profile) {
  SwimOptions options;  // lan
  if (profile == Profile::wan) {
    options.probe_interval = seconds(5);
    options.probe_timeout = seconds(3);
    options.suspicion_mult = 6;
    options.gossip_interval = milliseconds(500);
    options.gossip_nodes = 4;
    options.gossip_to_the_dead_time = seconds(60);
    options.push_pull_interval = seconds(60);
    options.stream_timeout = seconds(30);
  }
  if (profile == Profile::local) {
    options.probe_timeout = milliseconds(200);
    options.indirect_checks = 1;
    options.suspicion_mult = 3;
    options.gossip_interval = milliseconds(100);
    options.retransmit_mult = 2;
    options.gossip_to_the_dead_time = seconds(15);
    options.push_pull_interval = seconds(15);
    options.stream_timeout = seconds(1);
  }
  return options;
}

EngineOptions effective_options(EngineOptions options) {
  if (!options.plain_memberlist()) return options;
  options.versions.delegate_min = options.memberlist.delegate_min;
  options.versions.delegate_max = options.memberlist.delegate_max;
  options.versions.delegate_current = options.memberlist.delegate_current;
  options.ungrouped = options.swim.digests = options.swim.confirm_suspicions = false;
  options.swim.detect_others = options.swim.detect_default = {};
  SerfOptions& serf = options.serf;
  serf.coordinates = false;
  serf.reconnect_interval = serf.queue_check_interval = Duration::zero();
  serf.reconnect_timeout = serf.tombstone_timeout = options.swim.gossip_to_the_dead_time;
  return options;
}

std::string_view validate(const HostedView& member, const CapacityOptions& capacity) {
  if (member.name.empty()) return "name is empty";
  if (member.name.size() > capacity.name_bytes_max) return "name is too long";
  if (member.advertise.address.empty()) return "advertise has no address";
  if (member.advertise.port == 0) return "advertise has no port";
  if (member.meta.size() > meta_bytes_max) {
    return "Encoded length of tags exceeds limit of 512 bytes";
  }
  return {};
}

std::optional<std::string> validate(const EngineOptions& options) {
  const SwimOptions& swim = options.swim;
  const CapacityOptions& capacity = options.capacity;
  const auto at_most = [](const char* name, std::size_t value,
                          std::size_t bound) -> std::optional<std::string> {
    if (value <= bound) return std::nullopt;
    return std::string(name) + " is " + std::to_string(value) + ", must be at most " +
           std::to_string(bound);
  };
  if (options.name.empty()) return "name is empty";
  if (auto error = at_most("name length", options.name.size(), capacity.name_bytes_max)) {
    return error;
  }
  if (auto error = at_most("name_bytes_max", capacity.name_bytes_max, 1024)) return error;
  if (options.advertise.address.empty()) return "advertise has no address";
  if (options.advertise.port == 0) return "advertise has no port";
  if (options.meta.size() > meta_bytes_max) {
    return "Encoded length of tags exceeds limit of 512 bytes";
  }
  if (!options.fleet_label.empty() &&
      (options.fleet_label == options.label || options.fleet_label.size() > label_bytes_max)) {
    return "fleet_label must differ from label, and have at most 255 bytes";
  }
  if (auto error = at_most("label length", options.label.size(), label_bytes_max)) {
    return error;
  }
  if (options.replay_window < std::chrono::seconds(2) ||
      options.replay_window > std::chrono::hours(1))
    return "replay_window must be 2s to 1h";
  if (!options.serf_envelope && options.environment.wall_us == nullptr)
    return "environment.wall_us is missing: serf_envelope=false requires a wall clock";
  if (!options.keyring.empty() && options.entropy == Entropy{}) {
    return "entropy is missing: a keyring requires 32 fresh random bytes at every start";
  }
  if (options.versions.protocol_current < 1 || options.versions.protocol_current > 5) {
    return "protocol version " + std::to_string(options.versions.protocol_current) +
           " is not in 1..5";
  }
  if (capacity.members_max < 1) return "members_max is 0";
  if (auto error = at_most("members_max", capacity.members_max, 1u << 24)) return error;
  if (options.shards < 1) return "shards is 0";
  if (auto error = at_most("shards", options.shards, shards_max)) return error;
  if (options.shards > 1 && capacity.shard_queue_bytes < (std::size_t{64} << 10)) {
    return "shard_queue_bytes is below 65536";
  }
  if (auto error = at_most("coordinates_max", capacity.coordinates_max, 1u << 24)) return error;
  // Leaves headroom for restarts and refutations.
  if (options.clock_incarnation > incarnation_at(UINT64_MAX)) {
    return "clock_incarnation must be 0 or a result of incarnation_at()";
  }
  if (auto error = at_most("earlier_incarnation", to_number(options.earlier_incarnation),
                           earlier_incarnation_max)) {
    return error;
  }
  if (capacity.hosted_max < 1) return "hosted_max is 0";
  if (auto error = at_most("hosted_max", capacity.hosted_max, 1u << 20)) return error;
  if (auto error = at_most("hosted members", options.hosted.size() + 1, capacity.hosted_max)) {
    return error;
  }
  if (auto error = at_most("hosted members", options.hosted.size() + 1, capacity.members_max)) {
    return error;
  }
  for (const HostedMember& member : options.hosted) {
    const std::string_view error = validate(HostedView(member), capacity);
    if (!error.empty()) return "hosted member \"" + member.name + "\": " + std::string(error);
  }
  if (!options.swim.streams && !options.swim.digests) {
    return "digests must be enabled when streams are disabled";
  }
  if (capacity.heartbeat_targets_max < 1) return "heartbeat_targets_max is 0";
  if (auto error = at_most("heartbeat_targets_max", capacity.heartbeat_targets_max,
                           CapacityOptions::heartbeat_targets_upper))
    return error;
  if (capacity.open_queries_max < 1) return "open_queries_max is 0";
  if (auto error = at_most("open_queries_max", capacity.open_queries_max, 1u << 16)) {
    return error;
  }
  if (capacity.answerable_queries_max < 1) return "answerable_queries_max is 0";
  if (auto error = at_most("answerable_queries_max", capacity.answerable_queries_max, 1u << 20)) {
    return error;
  }
  if (capacity.streams_max < 4) return "streams_max is below 4";
  if (auto error = at_most("streams_max", capacity.streams_max, 4096)) return error;
  if (auto error = at_most("streams_per_source_max", capacity.streams_per_source_max,
                           capacity.streams_max)) {
    return error;
  }
  if (swim.streams && capacity.stream_buffer_bytes < 1u << 20)
    return "stream_buffer_bytes is below 1 MiB";
  if (auto error = at_most("stream_buffer_bytes", capacity.stream_buffer_bytes, 1u << 30))
    return error;
  if (capacity.relays_max < 1) return "relays_max is 0";
  if (auto error = at_most("relays_max", capacity.relays_max, 1u << 20)) return error;
  if (swim.udp_buffer_bytes < 512) return "udp_buffer_bytes is below 512";
  if (auto error = at_most("udp_buffer_bytes", swim.udp_buffer_bytes, 60'000)) return error;
  if (swim.suspicion_mult < 1) return "suspicion_mult is 0";
  if (auto error = at_most("suspicion_mult", swim.suspicion_mult, 10)) return error;
  if (swim.suspicion_max_timeout_mult < 1) return "suspicion_max_timeout_mult is 0";
  if (swim.awareness_max_multiplier < 1) return "awareness_max_multiplier is 0";
  if (auto error = at_most("gossip_nodes", swim.gossip_nodes, 14)) return error;
  if (auto error = at_most("gossip_bytes_per_second_max", swim.gossip_bytes_per_second_max,
                           TokenBucket::bytes_per_second_max)) {
    return error;
  }
  if (auto error = at_most("indirect_checks", swim.indirect_checks, 14)) return error;
  if (swim.probe_interval.count() > 0 && swim.probe_timeout.count() <= 0) {
    return "probe_timeout is not positive";
  }
  if (swim.stream_timeout.count() <= 0) return "stream_timeout is not positive";
  AllowList networks;
  for (const std::string& network : swim.cidrs_allowed) {
    if (!networks.add(network)) {
      return "cidrs_allowed: \"" + network +
             "\" is not a valid CIDR network, or the list is too long";
    }
  }
  if (options.serf.user_event_bytes_max > user_event_bytes_sane) {
    return std::string(user_event_limit_error);
  }
  // Queries and responses are encoded in a 64 KiB scratch buffer.
  if (auto error = at_most("query_bytes_max", options.serf.query_bytes_max, 32'768)) {
    return error;
  }
  if (auto error =
          at_most("query_response_bytes_max", options.serf.query_response_bytes_max, 32'768)) {
    return error;
  }
  if (auto error = at_most("event_bytes_max", options.events.event_bytes_max, event_bytes_upper)) {
    return error;
  }
  if (auto error = at_most("events.bytes_per_second_max", options.events.bytes_per_second_max,
                           TokenBucket::bytes_per_second_max)) {
    return error;
  }
  if (capacity.log_store_bytes < (256u << 10)) return "log_store_bytes is below 262144";
  if (auto error = at_most("log_store_bytes", capacity.log_store_bytes, 1u << 30)) return error;
  if (capacity.log_ring_bytes < 4 * options.tx_buffer_bytes()) {
    return "log_ring_bytes is below " + std::to_string(4 * options.tx_buffer_bytes());
  }
  if (capacity.logs_max < 16) return "logs_max is below 16";
  if (auto error = at_most("logs_max", capacity.logs_max, 1u << 20)) return error;
  if (options.serf.gossiped_events_per_second_max < 1) return "gossiped_events_per_second_max is 0";
  if (options.serf.event_slots < 1 || options.serf.query_slots < 1) {
    return "event_slots or query_slots is 0";
  }
  if (auto error =
          at_most("messages.bytes_max", options.messages.bytes_max, application_bytes_upper))
    return error;
  if (options.swim.streams &&
      options.capacity.stream_buffer_bytes < 2 * options.payload_bytes_max())
    return "stream_buffer_bytes is below twice the message size limit";
  if (options.messages.inbox_bytes != 0 &&
      options.messages.inbox_bytes < options.payload_bytes_max()) {
    return "messages.inbox_bytes is below " + std::to_string(options.payload_bytes_max());
  }
  if (auto error = at_most("messages.inbox_bytes", options.messages.inbox_bytes, 1u << 30))
    return error;
  if (!options.plain_memberlist()) return std::nullopt;
  const MemberlistOptions& memberlist = options.memberlist;
  if (!swim.streams) return "the memberlist protocol requires streams";
  if (options.messages.bytes_max == 0) return "the memberlist protocol requires messages.bytes_max";
  if (memberlist.delegate_current < memberlist.delegate_min ||
      memberlist.delegate_current > memberlist.delegate_max) {
    return "delegate_current is not in delegate_min..delegate_max";
  }
  if (memberlist.broadcasts_max < 1) return "broadcasts_max is 0";
  if (auto error = at_most("broadcasts_max", memberlist.broadcasts_max, 16'384)) return error;
  if (auto error = at_most("state_bytes_max", memberlist.state_bytes_max, application_bytes_upper))
    return error;
  return std::nullopt;
}

Duration EngineOptions::delay_ceiling() const {
  return std::min(Path::ceiling_for(detect_time_of(as_bytes(meta)).within),
                  Path::ceiling_for(swim.detect_others.within));
}

}  // namespace starling
