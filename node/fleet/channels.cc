#include "node/fleet/channels.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>

#include "core/base/endpoint.h"
#include "core/base/keystream.h"
#include "node/fleet/messages.h"
#include "node/member/base/address_text.h"
#include "node/member/log/trace_log.h"

namespace starling::fleet {

namespace {

// Five openings are unanswered by then, and a call has tried three servers.
constexpr Duration opening_silence = std::chrono::milliseconds(450);
constexpr Duration route_search_interval = std::chrono::milliseconds(500);
// With three zones, a third of the relays reaches both ends of a broken link.
constexpr std::size_t random_relays_probed = 3;

bool same_relay(const Route& one, const Route& other) {
  return one.relay && other.relay ? one.relay->at == other.relay->at : !one.relay && !other.relay;
}

void send_relayed(DirectSender& sender, ReplyTo to, const RelayedFrame& relayed) {
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  write_fields(relayed, out);
  to.narrow = relayed.narrow;
  if (out.ok()) sender.reply(to, out.written());  // only a forged frame is too large
}

// Forwards the frames of other agents' channels.
class FrameRelay {
 public:
  // Without a source of entropy, `seed` is the only secret.
  FrameRelay(member::Member& cell, std::uint64_t seed) : sender_(cell.direct()) {
    const auto entropy = cell.engine().options().environment.entropy;
    if (entropy == nullptr || !entropy(key_)) std::memcpy(key_.data(), &seed, sizeof seed);
    std::memcpy(&address_seed_, keystream_block(key_, {}).data(), sizeof address_seed_);
  }

  // Returns false unless `message` asks for a relay.
  bool take(const ReplyTo& from, Bytes message) const {
    const auto relayed = read_message<RelayedFrame>(message);
    if (!relayed || relayed->forwarded) return false;
    // A client learns the cookies from the response to its probe.
    if (!from.proven && !(relayed->frame.opening && relayed->frame.data.empty())) return true;
    const Endpoint& to = relayed->end;
    send_relayed(sender_,
                 {.at = to,
                  .cookie = permute(relayed->cookie, {.issuer = to, .holder = from.at}, true),
                  .fleet = true},
                 {.forwarded = true,
                  .proven = from.proven,
                  .narrow = relayed->narrow,
                  .end = from.at,
                  .cookie = permute(from.cookie, {.issuer = from.at, .holder = to}, false),
                  .frame = relayed->frame});
    return true;
  }

 private:
  struct Ends {
    Endpoint issuer, holder;
  };
  // The holder of a plain cookie could prove the relay's address. It therefore gets one that is
  // encrypted for it by a Feistel network (Luby and Rackoff, 1988).
  SyncCookie permute(SyncCookie cookie, const Ends& ends, bool decrypts) const {
    constexpr std::uint32_t rounds = 8;
    std::uint64_t tweak = address_seed_;
    for (const Endpoint& end : {ends.issuer, ends.holder}) {
      const IpAddress address = unmapped(end.address);
      tweak = hash_bytes(address.bytes(), tweak);
    }
    std::uint32_t left = to_number(cookie) >> 16, right = to_number(cookie) & 0xffff;
    for (std::uint32_t step = 0; step < rounds; ++step) {
      const KeystreamBlock block = keystream_block(
          key_, {decrypts ? rounds - step : step + 1, right, static_cast<std::uint32_t>(tweak),
                 static_cast<std::uint32_t>(tweak >> 32)});
      left = std::exchange(right, left ^ Reader(block).u16());
    }
    return SyncCookie{right << 16 | left};
  }

  DirectSender& sender_;
  Entropy key_{};
  std::uint64_t address_seed_ = 0;
};

}  // namespace

Channel::Channel(Channels& channels, ChannelKind kind, const channel::Connection::Options& options)
    : channels_(channels),
      key_(options.id, options.nonce != 0),
      connection_(channels.context().host.now(), channels.budget(kind, key_.second), options),
      written_at_(connection_.heard_at()) {}

Channel::~Channel() {
  if (closed_) return;
  channels_.due_.erase({due_, key_});
  channels_.channels_.erase(key_);
  if (!connection_.is_open()) return;
  // Sent later, because the engine may be gone if the whole node is being destroyed.
  channels_.resets_.push_back({connection_.peer(), route_, connection_.reset()});
  channels_.flush_.after({});
}

void Channel::send(std::string_view message) {
  connection_.write({}, as_bytes(message));
  channels_.schedule(*this, written_at_);
}

void Channel::resume() {
  if (!std::exchange(paused_, false)) return;
  channels_.schedule(*this, written_at_);
  deliver(shared_from_this());
}

bool Channel::deliver(const std::shared_ptr<Channel>& channel) {
  while (channel.use_count() > 1) {
    const std::optional<Bytes> message =
        channel->paused_ ? std::nullopt : channel->connection_.read();
    if (!message) return true;
    if (!message->empty()) channel->on_message(*message);
  }
  return false;
}

Instant Channel::silent_at() const {
  return std::max(connection_.heard_at(), routed_at_) +
         (connection_.is_open() ? Channels::keepalive_interval + route_search_interval
                                : opening_silence);
}

Channels::Channels(member::Member& cell, std::uint64_t seed, Duration delay_ceiling)
    : cell_(cell),
      rng_(seed),
      delay_ceiling_(delay_ceiling),
      flush_(cell.context(), [this] { flush_due(); }) {
  cell_.direct().read({DirectMessageKind::channel_frame},
                      [this](const ReplyTo& from, Bytes message) {
                        if (const auto frame = read_message<channel::Frame>(message.subspan(1)))
                          receive(from, {from.cookie}, *frame);
                      });
  cell_.direct().read({DirectMessageKind::relayed_frame},
                      [this, relay = FrameRelay(cell, seed)](const ReplyTo& from, Bytes message) {
                        if (!relay.take(from, message)) receive_relayed(from, message);
                      });
}

Channels::~Channels() {
  cell_.direct().read({DirectMessageKind::channel_frame, DirectMessageKind::relayed_frame}, {});
}

// A change in all cells at once fits a directory's event ring.
channel::Budget& Channels::budget(ChannelKind kind, bool accepted) {
  const channel::Budget initial{.bytes = 6u << 20,
                                .window_bytes_max = 256u << 10,
                                .message_bytes_max = Channel::message_bytes_max,
                                .delay_ceiling = delay_ceiling_};
  return budgets_.try_emplace({kind, accepted}, initial).first->second;
}

std::shared_ptr<Channel> Channels::add(ChannelKind kind,
                                       const channel::Connection::Options& options) {
  auto channel = std::make_shared<Channel>(*this, kind, options);
  channel->closed_ = is_shut_down_;
  if (!is_shut_down_) channels_[channel->key_] = channel;
  schedule(*channel, channel->written_at_);
  return channel;
}

std::shared_ptr<Channel> Channels::open(const Endpoint& to, ChannelKind kind,
                                        std::string_view cell) {
  return add(
      kind, {.peer = {.at = to, .fleet = true},
             .id = rng_.next(),
             .service = {cell.empty() ? 0 : to_number(hash_name(cell)), std::to_underlying(kind)}});
}

void Channels::shut_down() {
  flush_due();
  is_shut_down_ = true;
  due_.clear();
  for (const auto& [key, entry] : std::exchange(channels_, {})) {
    const std::shared_ptr<Channel> channel = entry.lock();
    channel->closed_ = true;
    if (channel->connection_.is_open())
      resets_.push_back(
          {channel->connection_.peer(), channel->route_, channel->connection_.reset()});
  }
  flush_due();
}

bool Channels::accept(const ReplyTo& from, const Route& route, const channel::Frame& frame) {
  const auto listener = listeners_.find(static_cast<ChannelKind>(frame.service.low));
  if (is_shut_down_ || !may_accept(from, frame) || listener == listeners_.end()) return false;
  if (frame.service.high != 0 && !serves_cell(NameHash{frame.service.high})) return false;
  if (channels_.size() >= channels_max) {
    cell_.context().log.refused("limit:fleet_channels").warn("fleet: Refused a channel");
    return false;
  }
  const auto channel = add(listener->first, {from, frame.connection, rng_.next() | 1});
  channel->route_ = route;
  listener->second(channel);
  return channel.use_count() > 1;
}

void Channels::receive_relayed(const ReplyTo& from, Bytes message) {
  const auto relayed = read_message<RelayedFrame>(message);
  if (!relayed) return;
  receive({relayed->end, relayed->cookie, from.proven && relayed->proven, true},
          {relayed->cookie, from}, relayed->frame);
}

void Channels::receive(const ReplyTo& from, const Route& route, const channel::Frame& frame) {
  const Instant now = cell_.context().host.now();
  const auto known = channels_.find({frame.connection, !frame.from_server});
  const std::shared_ptr<Channel> channel =
      known == channels_.end() ? nullptr : known->second.lock();
  if (!channel && accept(from, route, frame)) return;
  if (channel && from.proven && frame.from_server && frame.opening && frame.nonce == 0)
    consider_route(now, *channel, route);
  const bool was_open = channel && channel->connection_.is_open();
  if (!channel || !channel->connection_.receive(now, from, frame)) {
    return refuse(from, frame,
                  [&](const ReplyTo& to, const channel::Frame& each) { send(to, route, each); });
  }
  if (from.at == channel->peer() && (!frame.from_server || same_relay(route, channel->route_)))
    channel->route_ = route;
  schedule(*channel, now);
  if (!was_open && channel->connection_.is_open()) channel->on_open();
  if (Channel::deliver(channel)) channel->on_frame();
}

// The server has responded to a probe or a first opening on `route`.
void Channels::consider_route(Instant now, Channel& channel, const Route& route) {
  if (route.relay && now < channel.silent_at()) return;
  const bool moves = !same_relay(route, channel.route_);
  channel.route_ = route;
  // The rest of a slow handshake is no reason to move.
  if (moves || !channel.connection_.is_open()) channel.routed_at_ = now;
  if (!moves) return;
  if (channel.connection_.is_open()) channel.send({});
  if (!route.relay) return;
  last_relay_ = route.relay->at;
  cell_.context()
      .log.routine("fleet-relay")
      .info("fleet: Relaying a channel, because its path is silent: peer={} relay={}",
            member::format_endpoint(channel.peer()), member::format_endpoint(route.relay->at));
}

// A probe is an opening without a cookie, so the server only responds with one. Returns when to
// continue.
Instant Channels::search_route(Instant now, Channel& channel) {
  if (channel.key_.second) return Instant::max();
  const bool silent = now >= channel.silent_at();
  if (!silent && !channel.route_.relay) return channel.silent_at();
  const Duration interval = silent ? route_search_interval : keepalive_interval;
  if (now >= channel.searched_at_ + interval) {
    channel.searched_at_ = now;
    const auto probe = [&](const Route& route) {
      send({.at = channel.peer(), .fleet = true}, route,
           {.connection = channel.key_.first, .opening = true});
    };
    if (channel.route_.relay) probe({});
    std::vector<Endpoint> candidates = silent ? relays() : std::vector<Endpoint>();
    std::erase(candidates, channel.peer());
    std::set<Endpoint> chosen;
    if (silent && last_relay_ && *last_relay_ != channel.peer()) chosen.insert(*last_relay_);
    for (std::size_t i = 0; i < std::min(random_relays_probed, candidates.size()); ++i) {
      std::swap(candidates[i], candidates[i + rng_.below(candidates.size() - i)]);
      chosen.insert(candidates[i]);
    }
    for (const Endpoint& relay : chosen) probe({.relay = ReplyTo{.at = relay, .fleet = true}});
  }
  return std::min(channel.searched_at_ + interval, silent ? Instant::max() : channel.silent_at());
}

void Channels::send(ReplyTo to, const Route& route, const channel::Frame& frame) {
  if (route.relay) {
    return send_relayed(
        cell_.direct(), *route.relay,
        {.narrow = to.narrow, .end = to.at, .cookie = route.cookie, .frame = frame});
  }
  to.cookie = route.cookie;
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  out.u8(std::to_underlying(DirectMessageKind::channel_frame));
  write_fields(frame, out);
  cell_.direct().reply(to, out.written());
}

void Channels::schedule(Channel& channel, Instant due) {
  if (due >= channel.due_ || channel.closed_) return;
  due_.erase({std::exchange(channel.due_, due), channel.key_});
  due_.emplace(due, channel.key_);
  flush_.at(std::max(due, cell_.context().host.now()));
}

void Channels::flush_due() {
  const Instant now = cell_.context().host.now();
  for (const auto& [to, route, frame] : std::exchange(resets_, {})) send(to, route, frame);
  while (!due_.empty() && due_.begin()->first <= now) {
    const Key key = due_.extract(due_.begin()).value().second;
    const std::shared_ptr<Channel> channel = channels_[key].lock();
    channel->due_ = Instant::max();
    if (!channel->connection_.broken() && now < channel->connection_.heard_at() + timeout) {
      flush(now, *channel);
      continue;
    }
    channels_.erase(key);
    channel->closed_ = true;
    channel->on_closed();
  }
  if (!due_.empty()) flush_.at(due_.begin()->first);
}

void Channels::flush(Instant now, Channel& channel) {
  channel::Connection& connection = channel.connection_;
  // An ack counts as a write, so only one side sends keepalives.
  if (now >= channel.written_at_ + keepalive_interval) {
    connection.write({}, {});
    channel.written_at_ = now;
  }
  const Instant due = connection.flush(now, [&](const ReplyTo& to, const channel::Frame& frame) {
    channel.written_at_ = now;
    send(to, channel.route_, frame);
  });
  if (const auto warning = connection.take_warning()) {
    cell_.context()
        .log.refused("fleet-transfer")
        .warn("fleet: {}",
              member::transfer_warning("channel", warning->peer, warning->stall_cause));
  }
  schedule(channel,
           std::min({due, channel.written_at_ + keepalive_interval, search_route(now, channel)}));
}

}  // namespace starling::fleet
