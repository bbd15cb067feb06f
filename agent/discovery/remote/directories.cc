#include "agent/discovery/remote/directories.h"

#include <fmt/format.h>

#include "agent/config/service_tag.h"
#include "agent/host/requests.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr std::string_view cut_off_error = "cut off";
constexpr std::size_t window_bytes = 128u << 10;

class BodySender {
 public:
  BodySender(Context& context, fleet::Reply& reply, BodyParts parts)
      : reply_(reply),
        chunk_(std::move(parts.first_chunk)),
        rest_(std::move(parts.rest)),
        step_(context, [this] { step(); }) {}
  void wake() { step_.after({}); }

 private:
  // Sends one message per poll, so that other clients are served in between.
  void step() {
    if (finished_ || !reply_.has_space()) return;
    if (!chunk_.empty()) {
      reply_.send(std::string_view(chunk_).substr(0, fleet::Call::message_bytes_max));
      chunk_.erase(0, fleet::Call::message_bytes_max);
      return wake();
    }
    const bool ended = rest_ == nullptr;
    const ChunkSource::Then then = ended ? ChunkSource::Then::end : rest_->read(chunk_);
    if (then == ChunkSource::Then::end) rest_ = nullptr;
    finished_ = ended || then == ChunkSource::Then::failed;
    if (finished_) return reply_.finish(chunk_);
    if (then != ChunkSource::Then::wait || !chunk_.empty()) wake();
  }

  fleet::Reply& reply_;
  std::string chunk_;
  std::unique_ptr<ChunkSource> rest_;
  bool finished_ = false;
  member::Timer step_;
};

}  // namespace

bool Directories::stores(std::string_view subscription) const {
  return node_.view.complete() &&
         std::ranges::count(node_.topology.options().subscriptions, subscription) > 0;
}

bool Directories::stores_service(std::string_view name) const {
  return stores(std::string(service_tag_prefix) + to_lower(name));
}

std::unique_ptr<fleet::Call> Directories::call(fleet::Call::Options options) {
  if (options.servers.empty()) options.servers = node_.roster.directories();
  options.accept_timeout = accept_timeout;
  return std::make_unique<fleet::Call>(node_.channels, std::move(options));
}

std::string_view Directories::remedy(std::string_view error) {
  return error == fleet::Call::silence
             ? "check that a directory runs, and allow UDP between its gossip port and this agent's"
             : "run an agent with -view all";
}

RemoteBody::RemoteBody(Directories& directories, fleet::ChannelKind kind, std::string request,
                       std::vector<Endpoint> servers, Length length)
    : directories_(directories),
      kind_(kind),
      request_(std::move(request)),
      length_(length),
      notify_(directories.channels().context(), [this] { std::function<void()>{wake_}(); }) {
  call(std::move(servers), false);
}

void RemoteBody::call(std::vector<Endpoint> servers, bool insists) {
  const auto add = [this](Bytes response) {
    (head_ ? received_ : head_.emplace()) += as_text(response);
    notify_.after({});
  };
  const auto end = [this, servers, insists](std::string_view error) {
    // The loss of the last directory hides the errors of those before it.
    if ((error == cut_off_error || error == fleet::Call::lost) && !insists && !head_)
      return call(servers, true);
    outcome_ = error.empty() && !head_ ? "invalid response" : error;
    notify_.after({});
  };
  call_ = directories_.call({.kind = kind_,
                             .servers = std::move(servers),
                             .request = encode_fields(insists) + request_,
                             .failover = true,
                             .hedge_bytes = length_ == Length::finite ? window_bytes : 1,
                             .response_bytes_max = window_bytes,
                             .streams = true,
                             .on_response = add,
                             .on_end = end});
}

ChunkSource::Then RemoteBody::read(std::string& out) {
  if (outcome_ && !outcome_->empty()) {
    out = fmt::format("no directory is available ({}); {}, or use the scope 'cell'", *outcome_,
                      Directories::remedy(*outcome_));
    return Then::failed;
  }
  std::swap(out, received_);
  if (outcome_) return Then::end;
  call_->resume();
  return Then::wait;
}

fleet::CallServer::Options yield_if_cut_off(const fleet::View& view,
                                            fleet::CallServer::Options server) {
  server.handler = [&view, serve = std::move(server.handler)](Bytes request, const auto& reply) {
    if (request.empty()) return reply->finish("invalid request");
    if (request.front() == std::byte{0} && view.may_be_cut_off())
      return reply->finish(cut_off_error);
    serve(request.subspan(1), reply);
  };
  return server;
}

void send_body(Context& context, fleet::Reply& reply, BodyParts parts) {
  reply.send(parts.head);
  ChunkSource* const rest = parts.rest.get();
  const auto sender = std::make_shared<BodySender>(context, reply, std::move(parts));
  reply.state = sender;
  reply.on_space = [weak = std::weak_ptr(sender)] {
    if (const auto alive = weak.lock()) alive->wake();
  };
  if (rest != nullptr) rest->on_wake(reply.on_space);
  sender->wake();
}

}  // namespace starling::agent
