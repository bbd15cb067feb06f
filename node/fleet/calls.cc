#include "node/fleet/calls.h"

#include <algorithm>

namespace starling::fleet {

namespace {

// The first byte of each message. Append only: the values are part of the wire protocol.
enum class CallPart : char { request = 2, response = 3, end = 5 };

void send_part(Channel& channel, CallPart part, std::string_view body = {}) {
  channel.send(std::string(1, std::to_underlying(part)).append(body));
}

}  // namespace

Call::Call(Channels& channels, Options options)
    : channels_(channels),
      options_(std::move(options)),
      deadline_(channels.context().host.now() + options_.accept_timeout),
      attempt_(channels.context(), [this] { attempt(); }) {
  attempt_.after({});
}

void Call::attempt() {
  if (!options_.on_end) return;
  const Instant now = channels_.context().host.now();
  if (options_.request.size() > 64u << 10) return end("the request exceeds 64 KiB");
  if (options_.servers.empty()) return end("none is alive");
  if (now >= deadline_) {
    if (server_) return end("timed out");
    server_ = failed_server_;
    return end(std::string(server_ ? failure_ : refused_ ? refusal : silence));
  }
  if (server_ && now < hedge_at_) return attempt_.at(std::min(deadline_, hedge_at_));
  attempt_.after(options_.attempt_interval);
  const Endpoint server = options_.servers[attempts_++ % options_.servers.size()];
  std::shared_ptr<Channel>& channel = open_[server].channel;
  if (channel) return;
  channel = channels_.open(server, options_.kind, options_.cell);
  channel->on_open = [this, server] { on_open(server); };
  channel->on_message = [this, server](Bytes message) { on_message(server, message); };
  channel->on_closed = [this, server] {
    if (open_.at(server).requested)
      return options_.failover ? fail_over(server, std::string(lost)) : end(lost);
    refused_ = true;
    open_.erase(server);
    if (attempts_ < options_.servers.size()) attempt_.after({});
  };
}

void Call::on_open(const Endpoint& server) {
  const Instant now = channels_.context().host.now();
  if (!std::exchange(server_, server)) deadline_ = now + options_.response_timeout;
  Attempt& opened = open_.at(server);
  opened.requested = true;
  std::erase_if(open_, [](const auto& entry) { return !entry.second.requested; });
  hedge_at_ = options_.hedge_bytes == 0
                  ? Instant::max()
                  : now + hedge_delay * (1 << std::min<std::size_t>(open_.size() - 1, 8));
  send_part(*opened.channel, CallPart::request, options_.request);
}

void Call::on_message(Endpoint server, Bytes message) {
  const auto part = static_cast<CallPart>(message.front());
  const Bytes body = message.subspan(1);
  deadline_ = channels_.context().host.now() + options_.response_timeout;
  const std::string error(part == CallPart::end ? as_text(body).substr(0, 1024) : "");
  if (options_.failover) {
    if (!error.empty()) return fail_over(server, error);
    Attempt& sender = open_.at(server);
    if (part == CallPart::response && sender.bytes + message.size() < options_.hedge_bytes) {
      sender.bytes += message.size();
      return void(sender.responses.emplace_back(as_text(body)));
    }
    options_.failover = false;
    server_ = server;
    hedge_at_ = Instant::max();
    unconsumed_ = sender.bytes;
    std::erase_if(open_, [&](const auto& entry) { return entry.first != server; });
    for (const std::string& response : std::exchange(sender.responses, {}))
      options_.on_response(as_bytes(response));
  }
  if (part == CallPart::end) return end(error);
  unconsumed_ += message.size();
  if (unconsumed_ > options_.response_bytes_max) {
    if (!options_.streams) return end("the response is too large");
    open_.at(server).channel->pause();
  }
  if (part == CallPart::response) options_.on_response(body);
}

void Call::resume() {
  unconsumed_ = 0;
  if (!open_.empty()) open_.begin()->second.channel->resume();
}

void Call::fail_over(Endpoint server, std::string error) {
  std::erase(options_.servers, server);
  server_ = failed_server_ = server;
  if (options_.servers.empty()) return end(error);
  failure_ = std::move(error);
  open_.erase(server);
  attempts_ = 0;
  attempt_.after({});
  hedge_at_ = channels_.context().host.now();
  const auto other =
      std::ranges::find_if(open_, [](const auto& entry) { return entry.second.requested; });
  if (other != open_.end()) return void(server_ = other->first);
  server_.reset();
  deadline_ = hedge_at_ + options_.accept_timeout;
}

void Call::end(std::string_view error) {
  open_.clear();
  std::exchange(options_.on_end, nullptr)(error);
}

void Reply::send(std::string_view response) {
  send_part(*channel_, CallPart::response, response);
}

void Reply::finish(std::string_view error) {
  send_part(*channel_, CallPart::end, error.substr(0, Call::message_bytes_max));
}

CallServer::CallServer(Channels& channels, Options options)
    : channels_(channels), options_(std::move(options)) {
  channels.listen(options_.kind, [this](const auto& channel) { accept(channel); });
}

void CallServer::accept(const std::shared_ptr<Channel>& channel) {
  if (!options_.available() || !options_.accepts()) return;
  const Instant now = channels_.context().host.now();
  if (replies_.size() >= options_.calls_max) {
    channels_.context().log.refused("limit:fleet_calls").warn("fleet: Too many calls");
    const auto idlest = std::ranges::min_element(replies_, {}, &Reply::active_at_);
    if (now < (*idlest)->active_at_ + eviction_time) return;
    replies_.erase(idlest);
  }
  const auto entry = replies_.insert(replies_.end(), std::make_shared<Reply>(channel, now));
  channel->on_closed = [this, entry] { replies_.erase(entry); };
  channel->on_message = [this, entry](Bytes message) {
    if (std::exchange((*entry)->requested_, true) ||
        static_cast<CallPart>(message.front()) != CallPart::request || !options_.available())
      return void(replies_.erase(entry));
    options_.handler(message.subspan(1), *entry);
  };
  channel->on_frame = [this, &reply = **entry] {
    if (reply.channel_->acked_bytes() >= reply.acked_bytes_ + Channel::message_bytes_max) {
      reply.acked_bytes_ = reply.channel_->acked_bytes();
      reply.active_at_ = channels_.context().host.now();
    }
    if (reply.has_space()) reply.on_space();
  };
}

}  // namespace starling::fleet
