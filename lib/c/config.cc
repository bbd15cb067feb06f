#include "lib/c/config.h"

#include <openssl/crypto.h>

#include <cstring>

#include "io/environment.h"
#include "node/member/base/address_text.h"
#include "node/member/base/format.h"
#include "node/own_tags.h"

namespace starling::capi {
namespace {

// A polled node typically has a small cluster and little memory.
Settings polled_defaults() {
  Settings settings;
  settings.members_max = 1'024;
  settings.directory_rows_max = 16'384;
  settings.broadcast_queue_bytes = 1 << 19;
  settings.event_retention = 2 << 20;
  settings.message_size_limit = 1u << 20;
  settings.disable_coordinates = true;
  settings.reserve_largest_rows = false;
  return settings;
}

void derive_polled_capacity(const starling_config& config, EngineOptions& engine) {
  CapacityOptions& capacity = engine.capacity;
  capacity.event_slab_bytes = 1u << 18;
  capacity.event_ring_bytes = 1u << 17;  // all of a ring becomes resident over time
  capacity.command_ring_bytes = 1u << 17;
  capacity.log_ring_bytes = 1u << 17;
  capacity.stream_compress_bytes_max = 1u << 16;
  capacity.relays_max = 128;
  capacity.heartbeat_targets_max = std::min(capacity.heartbeat_targets_max, capacity.members_max);
  capacity.open_queries_max = 16;
  capacity.answerable_queries_max = 64;
  // One log per member, and one for its previous run.
  if (!config.values.contains("sender_logs_max"))
    capacity.logs_max = std::clamp(2 * capacity.members_max, 16u, capacity.logs_max);
  if (!config.values.contains("streams_max")) capacity.streams_max = engine.swim.streams ? 8 : 4;
  // Either a state with the largest tags and a message in each direction, or four incoming and two
  // outgoing messages.
  if (!config.values.contains("stream_buffer_bytes")) {
    const std::size_t message = engine.messages.bytes_max + (64u << 10);
    const std::size_t bytes =
        std::max(std::size_t{capacity.members_max} * 1'024, 4 * message) + 2 * message;
    capacity.stream_buffer_bytes =
        std::clamp<std::size_t>(bytes, 2u << 20, capacity.stream_buffer_bytes);
  }
  if (!engine.swim.streams) {
    capacity.stream_buffer_bytes = 0;
    engine.messages.bytes_max = std::min(engine.messages.bytes_max, engine.swim.udp_bytes_max());
  }
}

void restore(const SavedState& saved, Settings& settings) {
  settings.earlier = {.clock = saved.member_time,
                      .event_clock = saved.event_time,
                      .query_clock = saved.query_time,
                      .incarnation = saved.incarnation};
  settings.earlier.cell = saved.cell;
  for (const Endpoint& peer : saved.peers)
    settings.earlier.nodes.push_back({.address = member::format_endpoint(peer)});
  node::restore(settings.earlier, settings.engine);
  if (!saved.keyring.empty()) settings.engine.keyring = saved.keyring;
}

Result<void> apply_option(std::string_view key, std::string_view value, Settings& settings) {
  const std::string error = set_option(settings, key, value);
  if (error.empty()) return {};
  return invalid(member::format_text("invalid value for \"{}\": {}", key, error));
}

Result<std::string> initial_meta(const starling_config& config, const Settings& settings) {
  if (settings.engine.plain_memberlist()) {
    if (config.kv != nullptr || config.ordering != nullptr || !settings.tags.empty() ||
        !settings.zone.empty() || !settings.detect.empty() || settings.engine.swim.detect_others) {
      return invalid("memberlist mode has no tags, zone, detection time, KV store or ordering");
    }
    return config.meta.value_or("");
  }
  if (config.meta || config.callbacks.admit.function != nullptr) {
    return invalid("raw metadata and admission need \"protocol\" = \"memberlist\"");
  }
  return encode_own_tags(settings.tags, settings);
}

Result<std::string> initial_label(const starling_config& config, const Settings& settings) {
  if (settings.cell.empty()) {
    if (!settings.cell_serf && settings.subscribe.empty()) return settings.label;
    return invalid("\"cell_serf\" and \"subscribe\" need \"cell\"");
  }
  if (config.cells == nullptr) return invalid("\"cell\" needs starling_config_enable_cells()");
  return config.cells->check(settings);
}

}  // namespace

Result<std::string> encode_own_tags(member::Tags tags, const Settings& settings) {
  auto fitted = node::with_option_tags(std::move(tags), settings);
  if (!fitted) return std::unexpected(Failure{STARLING_ETOOLARGE, fitted.error()});
  return std::move(fitted->meta);
}

Result<Settings> settings_of(const starling_config& config, NodeKind kind) {
  if (config.first_failure) return std::unexpected(*config.first_failure);
  Settings settings = kind == NodeKind::polled ? polled_defaults() : Settings();
  for (const auto& [key, value] : config.values) {
    const Result<void> applied = apply_option(key, value, settings);
    if (!applied) return std::unexpected(applied.error());
  }
  if (!settings.data_dir.empty() && (kind == NodeKind::polled || config.saved))
    return invalid("\"data_dir\" needs a managed node, and excludes starling_config_restore()");
  const Result<std::string> label = initial_label(config, settings);
  if (!label) return std::unexpected(label.error());
  auto common = node::engine_options(settings, *label);
  if (!common) return invalid(common.error());
  EngineOptions& engine = settings.engine = std::move(*common);
  engine.environment = io::system_environment();
  engine.keyring = settings.keyring;
  engine.protocol = settings.cluster_protocol;
  engine.memberlist = settings.memberlist;
  engine.shards = settings.shards;
  engine.ungrouped = settings.disable_grouped_sends;
  engine.messages.bytes_max = settings.message_size_limit;
  engine.capacity.hosted_max = 1;
  engine.capacity.reserve_largest_rows = settings.reserve_largest_rows;
  if (config.saved) restore(*config.saved, settings);
  const Result<std::string> meta = initial_meta(config, settings);
  if (!meta) return std::unexpected(meta.error());
  engine.meta = *meta;
  engine.services = {.kv = config.kv != nullptr, .ordering = config.ordering != nullptr};
  if (!settings.cell.empty()) {
    engine.services.kv |= kind == NodeKind::managed;
    if (const auto cell = config.cells->enter(settings, kind); !cell)
      return std::unexpected(cell.error());
  }
  engine.memberlist.state_bytes_max = engine.messages.bytes_max;
  if (kind == NodeKind::polled) derive_polled_capacity(config, engine);
  return settings;
}

}  // namespace starling::capi

using namespace starling;
using namespace starling::capi;

int starling_config::reject(Failure failure) {
  const int code = fail(failure);
  if (!first_failure) first_failure = std::move(failure);
  return code;
}

starling_config* starling_config_new(void) {
  // OpenSSL would otherwise free its state at exit(), while a managed node's threads still use it.
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
  return new (std::nothrow) starling_config;
}

void starling_config_free(starling_config* config) {
  if (config == nullptr) return;
  for (auto& [key, value] : config->values) wipe(std::as_writable_bytes(std::span(value)));
  delete config;
}

int starling_config_set(starling_config* config, const char* key, const char* value) {
  if (config == nullptr) return fail_null();
  const int code = guarded([&]() -> int {
    const std::string name(text_or_empty(key));
    if (std::ranges::count(option_keys(), name) == 0) {
      return config->reject({STARLING_EUNSUPPORTED, "unknown option \"" + name + "\""});
    }
    if (value == nullptr) return config->reject({.text = "the value of \"" + name + "\" is NULL"});
    Settings scratch;
    const Result<void> applied = apply_option(name, value, scratch);
    if (!applied) return config->reject(applied.error());
    config->values.emplace(name, value);
    return STARLING_OK;
  });
  return code == STARLING_ENOMEM ? config->reject({.code = code}) : code;
}

int starling_config_restore(starling_config* config, const void* state, size_t bytes) {
  if (config == nullptr) return fail_null();
  return guarded([&]() -> int {
    config->saved = decode_state(bytes_at(state, state == nullptr ? 0 : bytes));
    if (config->saved) return STARLING_OK;
    return config->reject({.text = "the saved state is damaged or from a later version"});
  });
}

int starling_config_set_tag_matcher(starling_config* config, starling_tag_matcher matcher,
                                    void* context) {
  if (config == nullptr) return fail_null();
  config->callbacks.match_tag = {matcher, context};
  return STARLING_OK;
}

int starling_config_set_entropy(starling_config* config, const uint8_t* entropy) {
  if (config == nullptr || entropy == nullptr) return fail_null();
  std::memcpy(config->entropy.emplace().data(), entropy, sizeof(Entropy));
  return STARLING_OK;
}

int starling_config_set_wall_clock(starling_config* config, uint64_t (*clock)(void* context),
                                   void* context) {
  if (config == nullptr) return fail_null();
  config->callbacks.wall_clock = {clock, context};
  return STARLING_OK;
}
