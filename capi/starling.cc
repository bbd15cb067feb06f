// Implements the C API (starling.h) on top of Engine and Shard. Uses no thread, clock, socket or
// global state.
#include "capi/starling.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cstring>
#include <new>
#include <string>

#include <arpa/inet.h>

#include "capi/shared_table.h"
#include "core/base/hash.h"
#include "core/engine/engine.h"
#include "core/serf/event_limits.h"
#include "core/serf/tags.h"
#include "core/swim/detect_time.h"
#include "wire/order_batch.h"
#include "wire/tags.h"

#ifndef STARLING_VERSION
#define STARLING_VERSION "0"
#endif

using namespace starling;  // NOLINT: the whole file wraps this namespace

namespace {

// Request ids of the commands whose results become events.
constexpr std::uint64_t join_request_id = 1, leave_request_id = 2, counters_request_id = 3,
                        event_request_id = 4;
constexpr std::size_t burst = Shard::rx_burst_preferred;
// Maximum poll interval with several shards. The C API cannot wake a shard when another shard sends
// it a message, so each shard must be polled this often.
constexpr std::uint64_t shard_poll_interval_ns = 1'000'000;
// Size of the name and payload of Serf's largest user event, plus a terminating NUL for each.
constexpr std::size_t text_bytes = user_event_bytes_sane + 2;

IpAddress ip_of(const starling_address& address) {
  constexpr std::array<std::uint8_t, 12> mapped{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
  const Bytes raw = std::as_bytes(std::span(address.ip));
  const bool v4 = std::equal(mapped.begin(), mapped.end(), std::begin(address.ip));
  return v4 ? IpAddress(raw.last(4)) : IpAddress(raw);
}
Endpoint endpoint_of(const starling_address& address) {
  return {ip_of(address), address.port};
}
starling_address address_of(const Endpoint& endpoint) {
  starling_address address{};
  address.port = endpoint.port;
  const Bytes raw = endpoint.address.bytes();
  if (raw.size() == 4) address.ip[10] = address.ip[11] = 0xff;
  std::memcpy(std::end(address.ip) - raw.size(), raw.data(), raw.size());
  return address;
}

// The caller's clock may start at any value, even near its maximum. The engine treats small
// instants as unset, so the engine's clock starts at one hour.
constexpr Instant first_instant{std::chrono::hours(1)};
Instant instant_of(std::uint64_t now_ns, std::uint64_t start_ns) {
  return first_instant + Duration(static_cast<Duration::rep>(now_ns - start_ns));
}
std::uint64_t nanoseconds_of(Instant at, std::uint64_t start_ns) {
  if (at == Instant::max()) return UINT64_MAX;
  const Instant due = std::max(at, first_instant);
  return start_ns + static_cast<std::uint64_t>((due - first_instant).count());
}

// Copies `given`, and uses defaults for the fields that the caller's older header lacks.
starling_options with_defaults(const starling_options* given) {
  starling_options options;
  starling_options_init(&options, sizeof options);
  if (given != nullptr) std::memcpy(&options, given, std::min(given->size, sizeof options));
  return options;
}

std::string detect_text(const starling_options& options) {
  return options.detect_ms == 0 ? "" : std::to_string(options.detect_ms) + "ms";
}

// Encodes `tags` as member metadata in `buffer`. Returns an empty view if they do not fit.
using MetaBuffer = std::array<std::byte, meta_bytes_max>;
std::string_view meta_of(std::span<Tag> tags, MetaBuffer& buffer) {
  const auto meta = write_tags(tags, 5, buffer);
  return meta ? as_text(*meta) : "";
}

EngineOptions engine_options(const starling_options& options) {
  EngineOptions engine;
  engine.name = options.name == nullptr ? "" : options.name;
  engine.advertise = endpoint_of(options.advertise);
  engine.capacity.members_max = options.members_max;
  engine.shards = options.shards;
  engine.seed = options.seed;
  engine.traces = 0;
  engine.serf.coordinates = false;
  engine.swim.streams = (options.flags & STARLING_NO_STREAMS) == 0;
  if (options.entropy != nullptr) {
    std::memcpy(engine.entropy.data(), options.entropy, engine.entropy.size());
  }
  if (options.key != nullptr) {
    const auto key = AesKey::from(std::as_bytes(std::span(options.key, options.key_bytes)));
    if (key) static_cast<void>(engine.keyring.add(*key));
  }
  // Embedded nodes typically have small clusters and little memory.
  engine.capacity.queue_slab_bytes = 1u << 19;
  engine.capacity.event_slab_bytes = 1u << 18;
  engine.capacity.event_ring_bytes = 1u << 20;
  engine.capacity.command_ring_bytes = 1u << 17;
  engine.capacity.log_store_bytes = 2u << 20;
  engine.capacity.log_ring_bytes = 1u << 17;
  // One log per member, and one for its previous run.
  engine.capacity.logs_max = std::clamp(2 * options.members_max, 16u, engine.capacity.logs_max);
  engine.capacity.streams_max = engine.swim.streams ? 8 : 4;
  engine.capacity.stream_compress_bytes_max = 1u << 16;
  // An encrypted push/pull state must be buffered completely before it can be decrypted.
  const std::size_t state = (std::size_t{options.members_max} + 256) * 1'024;
  engine.capacity.stream_frame_bytes_max = std::min(state, engine.capacity.stream_frame_bytes_max);
  if (!engine.swim.streams) {
    // Without streams there is no push/pull, so shrink its buffers. Leaving them untouched is not
    // enough: with huge pages, even untouched memory is resident.
    engine.capacity.stream_frame_bytes_max = engine.state_limits.bytes_max = 1u << 16;
  }
  engine.capacity.stream_frames_bytes_max = 2 * engine.capacity.stream_frame_bytes_max;
  engine.capacity.hosted_max = 1;
  engine.capacity.relays_max = 128;
  engine.capacity.open_queries_max = 4;
  engine.capacity.answerable_queries_max = 64;
  const std::string detect = detect_text(options);
  std::array<Tag, 1> tags{Tag{detect_tag, detect}};
  MetaBuffer buffer;
  engine.meta = meta_of(std::span(tags).first(detect.empty() ? 0 : 1), buffer);
  return engine;
}

std::size_t footprint_of(const EngineOptions& options) {
  return round_up(Engine::footprint(options), cache_line_bytes) +
         SharedTable::footprint(Engine::member_index_limit(options));
}

std::string options_error(const starling_options& options) {
  if (options.key != nullptr && options.key_bytes != 16 && options.key_bytes != 24 &&
      options.key_bytes != 32) {
    return "key_bytes must be 16, 24 or 32";
  }
  if (options.key == nullptr && options.key_bytes != 0) return "key_bytes is set but key is NULL";
  if ((options.flags & ~std::uint32_t{STARLING_NO_STREAMS}) != 0) {
    return "flags contains an unknown flag";
  }
  const IpAddress own = ip_of(options.advertise);
  if (std::ranges::all_of(own.bytes(), [](std::byte each) { return each == std::byte{}; })) {
    return "advertise must be a specific address that peers can reach";
  }
  if (options.detect_ms > 60'000) return "detect_ms must be at most 60000";
  return validate(engine_options(options)).value_or("");
}

starling_event_kind kind_of(MemberEventKind change) {
  switch (change) {
    case MemberEventKind::join:
      return STARLING_MEMBER_JOIN;
    case MemberEventKind::leave:
      return STARLING_MEMBER_LEAVE;
    case MemberEventKind::failed:
      return STARLING_MEMBER_FAILED;
    case MemberEventKind::update:
      return STARLING_MEMBER_UPDATE;
    case MemberEventKind::reap:
      break;
  }
  return STARLING_MEMBER_REAP;
}

starling_state state_after(MemberEventKind change) {
  switch (change) {
    case MemberEventKind::join:
    case MemberEventKind::update:
      return STARLING_STATE_ALIVE;
    case MemberEventKind::leave:
      return STARLING_STATE_LEFT;
    case MemberEventKind::failed:
      return STARLING_STATE_FAILED;
    case MemberEventKind::reap:
      break;
  }
  return STARLING_STATE_NONE;
}

}  // namespace

struct starling_node {
  Engine engine;
  SharedTable table;
  std::string detect;
  std::size_t tx_buffer_size;
  std::uint64_t start_ns;
  bool streams;
  bool joined = false;              // a join has succeeded
  std::span<const StreamOp> ops{};  // from the last poll or stream event
  std::size_t ops_taken = 0;
  std::array<char, text_bytes> strings{};  // name and payload of the last event
  // payload of the last STARLING_COUNTERS event
  std::array<starling_counter, counter_count> counters{};
  Bytes batch_entries{};  // not yet reported; valid until the next drain()

  // Appends a NUL-terminated copy of `text` at offset `used` of `strings`, truncated to fit.
  const char* copy_text(std::string_view text, std::size_t& used) {
    if (used == strings.size()) return &strings.back();
    const std::size_t bytes = std::min(text.size(), strings.size() - used - 1);
    char* const copy = strings.data() + used;
    text.copy(copy, bytes);
    copy[bytes] = 0;
    used += bytes + 1;
    return copy;
  }

  // Converts the next sequenced event to an ordinary user event. Returns false if none is left.
  bool convert_batch_entry(starling_event& out) {
    if (batch_entries.empty()) return false;
    Reader in(batch_entries);
    const BatchEntry entry = read_entry(in);
    batch_entries = in.rest();
    const events::User user{
        .name = entry.name, .payload = entry.payload, .sender = to_number(hash_name(entry.sender))};
    return convert({.what = user}, out);
  }

  // Converts `event` to `out` and updates the table. Returns false if the C API omits this event.
  bool convert(const Event& event, starling_event& out) {
    std::size_t used = 0;
    if (const auto* member = event.as<events::Member>()) {
      if (!member->change) return false;
      out.kind = kind_of(*member->change);
      out.member_index = member->number;
      out.name = copy_text(member->name, used);
      out.address = address_of(member->endpoint);
      table.set(out.member_index, state_after(*member->change), out.address);
      out.payload = copy_text(as_text(member->meta), used);
      out.payload_bytes = member->meta.size();
      return true;
    }
    if (const auto* user = event.as<events::User>()) {
      if (user->auxiliary && !user->stamp.empty() && stamp_kind(user->stamp) == StampKind::batch) {
        const Decoded<Batch> batch = decode_batch(user->payload);
        if (batch) batch_entries = batch->entries;
        return convert_batch_entry(out);
      }
      if (user->benchmark || user->auxiliary || user->repeated) return false;
      const bool fits = user->name.size() + user->payload.size() <= user_event_bytes_sane;
      // Like Serf, the engine does not limit the size of a gossiped event, and a compressed
      // datagram can carry a very large one. Its ring record is freed when this call returns.
      if (!fits && user->sender == 0) return convert({.what = events::Gap{.count = 1}}, out);
      out.kind = STARLING_USER_EVENT;
      out.name = copy_text(user->name, used);
      // The reader keeps an event of a sender log until the next drain().
      out.payload = fits ? copy_text(as_text(user->payload), used) : as_text(user->payload).data();
      out.payload_bytes = user->payload.size();
      return true;
    }
    if (const auto* gap = event.as<events::Gap>()) {
      out.kind = STARLING_USER_EVENT_GAP;
      out.name = copy_text(gap->name, used);
      out.count = gap->count;
      return true;
    }
    if (const auto* stats = event.as<events::Stats>()) {
      const auto values =
          std::bit_cast<std::array<std::uint64_t, counter_count>>(stats->stats.counters);
      for (std::size_t i = 0; i < counter_count; ++i) {
        counters[i] = {counter_texts[i].name.data(), values[i]};
      }
      out.kind = STARLING_COUNTERS;
      out.name = "";
      out.payload = counters.data();
      out.payload_bytes = sizeof counters;
      return true;
    }
    const auto* done = event.as<events::Done>();
    if (done == nullptr || done->request_id == 0) return false;
    if (done->request_id == event_request_id) {
      // starling_send_event() has checked the size, so the command cannot fail.
      if (done->number == 0) return false;
      out.kind = STARLING_USER_EVENT_NOT_FOR_SERF;
      out.name = copy_text(done->text, used);
      out.count = done->number;
      return true;
    }
    const bool ok = done->result == CommandResult::ok;
    // A second starling_leave() during a leave produces no second completion event.
    if (done->result == CommandResult::leave_in_progress) return false;
    joined |= done->request_id == join_request_id && ok;
    out.kind = done->request_id == leave_request_id ? STARLING_LEAVE_COMPLETE
               : ok                                 ? STARLING_JOIN_COMPLETE
                                                    : STARLING_JOIN_FAILED;
    out.name = copy_text(done->text.empty() ? to_text(done->result) : done->text, used);
    return true;
  }
};

void starling_options_init(starling_options* options, size_t size) {
  starling_options defaults{};
  defaults.size = std::min(size, sizeof defaults);
  defaults.members_max = 1'024;
  defaults.shards = 1;
  std::memcpy(options, &defaults, defaults.size);
}

size_t starling_options_validate(const starling_options* options, char* buffer,
                                 size_t buffer_size) {
  const std::string error = options_error(with_defaults(options));
  if (buffer_size > 0) {
    const std::size_t bytes = std::min(error.size(), buffer_size - 1);
    std::memcpy(buffer, error.data(), bytes);
    buffer[bytes] = 0;
  }
  return error.size();
}

size_t starling_footprint(const starling_options* options) {
  const starling_options all = with_defaults(options);
  return options_error(all).empty() ? footprint_of(engine_options(all)) : 0;
}

int starling_create(const starling_options* options, void* memory, size_t bytes, uint64_t now_ns,
                    starling_node** node) try {
  if (node == nullptr) return STARLING_EINVAL;
  *node = nullptr;
  const starling_options all = with_defaults(options);
  if (all.key != nullptr && all.entropy == nullptr) return STARLING_ENOENTROPY;
  if (!options_error(all).empty()) return STARLING_EINVAL;
  const EngineOptions settings = engine_options(all);
  const bool aligned = reinterpret_cast<std::uintptr_t>(memory) % cache_line_bytes == 0;
  if (memory == nullptr || !aligned || bytes < footprint_of(settings)) return STARLING_ENOMEM;
  Arena arena({static_cast<std::byte*>(memory), bytes});
  auto engine = Engine::create(settings, arena.bytes(Engine::footprint(settings)), first_instant);
  if (!engine) return STARLING_EINVAL;
  *node = new starling_node{.engine = std::move(*engine),
                            .table = {arena, Engine::member_index_limit(settings)},
                            .detect = detect_text(all),
                            .tx_buffer_size = settings.tx_buffer_bytes(),
                            .start_ns = now_ns,
                            .streams = settings.swim.streams};
  return STARLING_OK;
} catch (const std::bad_alloc&) {
  return STARLING_ENOMEM;  // the engine allocates a few small objects on the heap
}

void starling_destroy(starling_node* node) {
  delete node;
}

size_t starling_tx_buffer_size(const starling_node* node) {
  return node->tx_buffer_size;
}

int starling_poll(starling_node* node, uint32_t shard, uint64_t now_ns, const starling_rx* rx,
                  size_t rx_count, starling_tx* tx, size_t tx_count, starling_poll_result* result) {
  return starling_poll_budget(node, shard, now_ns, rx, rx_count, tx, tx_count, nullptr, result);
}

int starling_poll_budget(starling_node* node, uint32_t shard, uint64_t now_ns,
                         const starling_rx* rx, size_t rx_count, starling_tx* tx, size_t tx_count,
                         const starling_budget* budget, starling_poll_result* result) {
  const std::span<Shard> shards = node->engine.shards();
  if (result == nullptr) return STARLING_EINVAL;
  *result = {.rx_consumed = 0, .tx_count = 0, .deadline_ns = now_ns};
  // With fewer buffers, timers would never fire.
  if (shard >= shards.size() || tx_count < Shard::tx_buffers_min) return STARLING_EINVAL;
  if (shard == 0 && node->ops_taken < node->ops.size()) return STARLING_EBUSY;
  Budget time;
  if (budget != nullptr) {
    if (budget->size < sizeof *budget) return STARLING_EINVAL;
    time = {.clock = budget->clock, .context = budget->context, .until = budget->until};
  }
  std::array<RxPacket, burst> received;
  std::array<TxPacket, burst> tx_buffers;
  const std::size_t offered = std::min(rx_count, burst), lent = std::min(tx_count, burst);
  for (std::size_t i = 0; i < offered; ++i) {
    received[i] = {.from = endpoint_of(rx[i].from),
                   .bytes = {static_cast<const std::byte*>(rx[i].bytes), rx[i].length},
                   .user_data = i};
  }
  for (std::size_t i = 0; i < lent; ++i) {
    tx_buffers[i] = {.to = {},
                     .buffer = {static_cast<std::byte*>(tx[i].buffer), node->tx_buffer_size},
                     .user_data = i};
  }
  const PollResult polled =
      shards[shard].poll(instant_of(now_ns, node->start_ns), std::span(received).first(offered),
                         std::span(tx_buffers).first(lent), time);
  for (std::size_t i = 0; i < polled.tx_count; ++i) {
    tx[i].to = address_of(tx_buffers[i].to);
    tx[i].length = tx_buffers[i].bytes;
  }
  if (shard == 0) {
    node->ops = shards[0].take_stream_ops();
    node->ops_taken = 0;
  }
  *result = {.rx_consumed = polled.rx_consumed,
             .tx_count = polled.tx_count,
             .deadline_ns = nanoseconds_of(polled.next_due, node->start_ns)};
  if (shards.size() > 1)
    result->deadline_ns = std::min(result->deadline_ns, now_ns + shard_poll_interval_ns);
  // Unconsumed datagrams need another poll immediately.
  if (rx_count > polled.rx_consumed) result->deadline_ns = now_ns;
  return STARLING_OK;
}

int starling_next_event(starling_node* node, starling_event* event) try {
  if (event == nullptr || event->size < offsetof(starling_event, member_index))
    return STARLING_EINVAL;
  starling_event out{};
  out.size = std::min(event->size, sizeof out);
  bool found = node->convert_batch_entry(out);
  const auto convert = [&](const Event& one) { found = node->convert(one, out); };
  while (!found && node->engine.events().drain(1, convert) != 0) {
  }
  std::memcpy(event, &out, out.size);
  return found ? 1 : 0;
} catch (const std::bad_alloc&) {
  return STARLING_ENOMEM;  // LogReader reassembles user events on the heap
}

namespace {

int send(starling_node* node, std::uint64_t request_id, const commands::Any& what) {
  return node->engine.commands().send({.request_id = request_id, .what = what}) ? STARLING_OK
                                                                                : STARLING_EBUSY;
}

}  // namespace

int starling_join(starling_node* node, const starling_address* seed_address) {
  if (seed_address == nullptr || seed_address->port == 0) return STARLING_EINVAL;
  return send(node, join_request_id,
              commands::Join{
                  .at = endpoint_of(*seed_address), .announce = true, .ignore_old = !node->joined});
}

int starling_leave(starling_node* node) {
  return send(node, leave_request_id, commands::Leave{});
}

int starling_set_tags(starling_node* node, const char* const* keys_and_values, size_t count) {
  constexpr std::size_t tags_max = 64;
  if (count >= tags_max || (keys_and_values == nullptr && count > 0)) return STARLING_EINVAL;
  std::array<Tag, tags_max> tags;
  std::size_t used = 0;
  if (!node->detect.empty()) tags[used++] = {detect_tag, node->detect};
  for (std::size_t i = 0; i < count; ++i) {
    if (keys_and_values[2 * i] == nullptr || keys_and_values[2 * i + 1] == nullptr)
      return STARLING_EINVAL;
    const Tag tag{keys_and_values[2 * i], keys_and_values[2 * i + 1]};
    std::size_t index = 0;
    while (index < used && tags[index].key != tag.key) ++index;
    tags[index] = tag;
    used = std::max(used, index + 1);
  }
  MetaBuffer buffer;
  const std::string_view meta = meta_of(std::span(tags).first(used), buffer);
  if (meta.empty()) return STARLING_ETOOLARGE;
  return send(node, 0, commands::SetMeta{.name = {}, .meta = as_bytes(meta)});
}

int starling_send_event(starling_node* node, const char* name, const void* payload, size_t bytes) {
  if (name == nullptr || (payload == nullptr && bytes > 0)) return STARLING_EINVAL;
  const std::string_view text(name);
  // The largest Lamport time has the longest encoding, so an event that passes this check always
  // fits.
  constexpr LamportTime latest{UINT64_MAX};
  if (encoded_bytes({text.size(), bytes, latest}) > user_event_bytes_default) {
    return STARLING_ETOOLARGE;
  }
  return send(node, event_request_id,
              commands::UserEvent{.name = text,
                                  .payload = {static_cast<const std::byte*>(payload), bytes}});
}

int starling_request_counters(starling_node* node) {
  return send(node, counters_request_id, commands::Stats{});
}

int starling_on_stream(starling_node* node, uint64_t now_ns, const starling_stream_event* event) {
  if (!node->streams) return STARLING_EINVAL;
  if (event == nullptr) return STARLING_EINVAL;
  // C allows any integer in an enum, but C++ must not load one that is out of range.
  unsigned change = 0;
  static_assert(sizeof change == sizeof event->change);
  std::memcpy(&change, &event->change, sizeof change);
  if (change > STARLING_STREAM_FAILED) return STARLING_EINVAL;
  const bool accepted = event->change == STARLING_STREAM_ACCEPTED;
  if (accepted && !is_accepted(StreamId{event->stream})) return STARLING_EINVAL;
  Shard& shard = node->engine.shard();
  if (node->ops_taken < node->ops.size() || !shard.accepts_stream_events()) return STARLING_EBUSY;
  const StreamEvent given{.kind = static_cast<StreamEvent::Kind>(event->change),
                          .stream = StreamId{event->stream},
                          .peer = endpoint_of(event->peer),
                          .bytes = {static_cast<const std::byte*>(event->bytes), event->length},
                          .error_number = event->error_number};
  const bool taken = shard.on_stream(instant_of(now_ns, node->start_ns), given);
  node->ops = shard.take_stream_ops();
  node->ops_taken = 0;
  return taken ? STARLING_OK : STARLING_EBUSY;
}

int starling_next_stream_op(starling_node* node, starling_stream_op* op) {
  if (op == nullptr) return STARLING_EINVAL;
  if (node->ops_taken == node->ops.size()) return 0;
  const StreamOp& next = node->ops[node->ops_taken++];
  *op = {.action = static_cast<starling_stream_action>(next.kind),
         .stream = static_cast<std::uint32_t>(next.stream),
         .to = address_of(next.to),
         .bytes = next.bytes.data(),
         .length = next.bytes.size()};
  return 1;
}

int starling_tag(const starling_event* event, const char* key, char* buffer, size_t buffer_size) {
  if (event == nullptr || key == nullptr || event->kind > STARLING_MEMBER_REAP) return -1;
  int length = -1;
  const Bytes meta{static_cast<const std::byte*>(event->payload), event->payload_bytes};
  for_each_tag(meta, [&](const Tag& tag) {
    if (tag.key != key) return;
    length = static_cast<int>(tag.value.size());
    if (buffer_size == 0) return;
    const std::size_t bytes = std::min(tag.value.size(), buffer_size - 1);
    std::memcpy(buffer, tag.value.data(), bytes);
    buffer[bytes] = 0;
  });
  return length;
}

uint32_t starling_member_index_limit(const starling_node* node) {
  return node->engine.member_index_limit();
}

int starling_get_member(const starling_node* node, uint32_t member_index,
                        starling_member_info* info) {
  return info != nullptr && node->table.read(member_index, *info) ? 1 : 0;
}

size_t starling_get_member_changes(const starling_node* node, starling_cursor* cursor,
                                   starling_member_info* infos, size_t infos_max) {
  if (cursor == nullptr || infos == nullptr) return 0;
  return node->table.changes(*cursor, {infos, infos_max});
}

int starling_address_parse(const char* text, starling_address* address) {
  if (text == nullptr || address == nullptr) return STARLING_EINVAL;
  std::string_view host(text);
  const std::size_t colon = host.rfind(':');
  if (colon == std::string_view::npos) return STARLING_EINVAL;
  const std::string_view digits = host.substr(colon + 1);
  host = host.substr(0, colon);
  std::uint16_t port = 0;
  const auto read = std::from_chars(digits.data(), digits.data() + digits.size(), port);
  if (read.ec != std::errc() || read.ptr != digits.data() + digits.size()) return STARLING_EINVAL;
  std::array<std::byte, 16> raw{};
  const bool v6 = host.starts_with('[') && host.ends_with(']');
  if (v6) host = host.substr(1, host.size() - 2);
  std::array<char, INET6_ADDRSTRLEN> name{};
  if (host.size() >= name.size()) return STARLING_EINVAL;
  std::ranges::copy(host, name.begin());
  if (::inet_pton(v6 ? AF_INET6 : AF_INET, name.data(), raw.data()) != 1) return STARLING_EINVAL;
  *address = address_of({IpAddress(Bytes(raw).first(v6 ? 16 : 4)), port});
  return STARLING_OK;
}

const char* starling_strerror(int error) {
  switch (error) {
    case STARLING_OK:
      return "ok";
    case STARLING_EINVAL:
      return "invalid argument";
    case STARLING_ENOMEM:
      return "not enough memory, or memory not 64-byte aligned";
    case STARLING_EBUSY:
      return "busy: poll and retry";
    case STARLING_ETOOLARGE:
      return "name, tags or payload too large";
    case STARLING_ENOENTROPY:
      return "encryption key requires 32 bytes of entropy";
    default:
      return "unknown error";
  }
}

const char* starling_version(void) {
  return STARLING_VERSION;
}
