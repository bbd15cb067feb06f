#include "node/fleet/channels.h"

#include <algorithm>
#include <array>
#include <utility>

#include "node/member/log/trace_log.h"

namespace starling::fleet {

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
  channels_.resets_.emplace_back(connection_.peer(), connection_.reset());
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

Channels::Channels(member::Member& cell, std::uint64_t seed, Duration delay_ceiling)
    : cell_(cell),
      rng_(seed),
      delay_ceiling_(delay_ceiling),
      flush_(cell.context(), [this] { flush_due(); }) {
  cell_.direct().read({DirectMessageKind::channel_frame},
                      [this](const ReplyTo& from, Bytes message) {
                        if (const auto frame = read_message<channel::Frame>(message.subspan(1)))
                          receive(from, *frame);
                      });
}

Channels::~Channels() {
  cell_.direct().read({DirectMessageKind::channel_frame}, {});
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
  channels_[channel->key_] = channel;
  schedule(*channel, channel->written_at_);
  return channel;
}

std::shared_ptr<Channel> Channels::open(const Endpoint& to, ChannelKind kind) {
  return add(kind, {.peer = {.at = to, .fleet = true},
                    .id = rng_.next(),
                    .service = {.low = std::to_underlying(kind)}});
}

bool Channels::accept(const ReplyTo& from, const channel::Frame& frame) {
  const auto listener = listeners_.find(static_cast<ChannelKind>(frame.service.low));
  if (!may_accept(from, frame) || listener == listeners_.end()) return false;
  if (channels_.size() >= channels_max) {
    cell_.context().log.refused("limit:fleet_channels").warn("fleet: Refused a channel");
    return false;
  }
  const auto channel = add(listener->first, {from, frame.connection, rng_.next() | 1});
  listener->second(channel);
  return channel.use_count() > 1;
}

void Channels::receive(const ReplyTo& from, const channel::Frame& frame) {
  const Instant now = cell_.context().host.now();
  const auto known = channels_.find({frame.connection, !frame.from_server});
  const std::shared_ptr<Channel> channel =
      known == channels_.end() ? nullptr : known->second.lock();
  if (!channel && accept(from, frame)) return;
  const bool was_open = channel && channel->connection_.is_open();
  if (!channel || !channel->connection_.receive(now, from, frame))
    return refuse(from, frame, std::bind_front(&Channels::send, this));
  schedule(*channel, now);
  if (!was_open && channel->connection_.is_open()) channel->on_open();
  if (Channel::deliver(channel)) channel->on_frame();
}

void Channels::send(const ReplyTo& to, const channel::Frame& frame) {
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
  for (const auto& [peer, frame] : std::exchange(resets_, {})) send(peer, frame);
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
    send(to, frame);
  });
  if (const auto warning = connection.take_warning()) {
    cell_.context()
        .log.refused("fleet-transfer")
        .warn("fleet: {}",
              member::transfer_warning("channel", warning->peer, warning->stall_cause));
  }
  schedule(channel, std::min(due, channel.written_at_ + keepalive_interval));
}

}  // namespace starling::fleet
