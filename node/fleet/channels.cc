#include "node/fleet/channels.h"

#include <algorithm>
#include <array>
#include <utility>

namespace starling::fleet {

Channel::~Channel() {
  if (closed_) return;
  channels_.due_.erase({due_, key_});
  channels_.channels_.erase(key_);
  if (!peer_.proven) return;
  // Sent later, because the engine may be gone if the whole node is being destroyed.
  channels_.released_.emplace_back(peer_, key_);
  channels_.flush_.after({});
}

void Channel::send(std::string_view message) {
  connection_.write({}, as_bytes(message));
  channels_.schedule(*this, written_at_);
}

Channels::Channels(member::Member& cell, std::uint64_t seed)
    : cell_(cell), rng_(seed), flush_(cell.context(), [this] { flush_due(); }) {
  cell_.direct().read({DirectMessageKind::channel_frame},
                      [this](const ReplyTo& from, Bytes message) {
                        if (const auto frame = read_message<order::Frame>(message.subspan(1)))
                          receive(from, *frame);
                      });
}

Channels::~Channels() {
  cell_.direct().read({DirectMessageKind::channel_frame}, {});
}

std::shared_ptr<Channel> Channels::add(Key key, const ReplyTo& peer, ChannelKind kind) {
  auto channel = std::make_shared<Channel>(*this, key, cell_.context().host.now());
  channel->peer_ = peer;
  channel->kind_ = kind;
  channels_[key] = channel;
  schedule(*channel, channel->written_at_);
  return channel;
}

std::shared_ptr<Channel> Channels::open(const Endpoint& to, ChannelKind kind) {
  auto channel = add({rng_.next(), false}, {.at = to, .fleet = true}, kind);
  channel->send({});
  return channel;
}

std::shared_ptr<Channel> Channels::accept(const ReplyTo& from, const order::Frame& frame) {
  const auto listener = listeners_.find(static_cast<ChannelKind>(frame.group.low));
  if (listener == listeners_.end()) return nullptr;
  if (channels_.size() >= channels_max) {
    cell_.context().log.refused("limit:fleet_channels").warn("fleet: Refused a channel");
    return nullptr;
  }
  auto channel = add({frame.connection, true}, from, listener->first);
  listener->second(channel);
  if (channel.use_count() > 1) return channel;
  return nullptr;
}

void Channels::receive(const ReplyTo& from, const order::Frame& frame) {
  order::Frame response{.from_server = !frame.from_server, .connection = frame.connection};
  // The empty response gives the opener a cookie.
  if (!from.proven) return frame.reset || frame.from_server ? void() : send(from, response);
  const auto known = channels_.find({frame.connection, !frame.from_server});
  std::shared_ptr<Channel> channel = known == channels_.end() ? nullptr : known->second.lock();
  if (!channel && frame.opening && !frame.from_server) channel = accept(from, frame);
  if (!channel) {
    response.reset = true;
    return frame.reset ? void() : send(from, response);
  }
  schedule(*channel, cell_.context().host.now());
  channel->peer_.cookie = from.cookie;
  channel->peer_.proven = true;
  channel->connection_.receive(cell_.context().host.now(), frame);
  while (channel.use_count() > 1) {  // a callback may release the channel
    const std::optional<Bytes> message = channel->connection_.read();
    if (!message) return channel->on_frame();
    if (!message->empty()) channel->on_message(*message);
  }
}

void Channels::send(const ReplyTo& to, const order::Frame& frame) {
  // The kind fits because a frame's two varints never reach their maximum size.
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
  for (const auto& [peer, key] : std::exchange(released_, {}))
    send(peer, {.from_server = key.second, .connection = key.first, .reset = true});
  while (!due_.empty() && due_.begin()->first <= now) {
    const Key key = due_.extract(due_.begin()).value().second;
    const std::shared_ptr<Channel> channel = channels_[key].lock();
    channel->due_ = Instant::max();
    if (!channel->connection_.broken() &&
        channel->connection_.unread_bytes() <= Channel::message_bytes_max + sizeof(std::uint32_t) &&
        now < channel->connection_.heard_at() + timeout) {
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
  order::Connection& connection = channel.connection_;
  if (!channel.peer_.proven) {
    send(channel.peer_, {.connection = channel.key_.first});
    const Duration waited = now - connection.heard_at();
    return schedule(channel, now + std::clamp<Duration>(waited, std::chrono::milliseconds(50),
                                                        std::chrono::seconds(1)));
  }
  // An ack counts as a write, so only one side sends keepalives.
  if (now >= channel.written_at_ + keepalive_interval) {
    connection.write({}, {});
    channel.written_at_ = now;
  }
  const Instant due = connection.flush(now, [&](order::Frame frame) {
    frame.connection = channel.key_.first;
    frame.from_server = channel.key_.second;
    frame.group = {.low = std::to_underlying(channel.kind_)};
    frame.opening = !frame.from_server && !connection.any_acked();
    channel.written_at_ = now;
    send(channel.peer_, frame);
  });
  schedule(channel, std::min(due, channel.written_at_ + keepalive_interval));
}

}  // namespace starling::fleet
