// RpcSession: pipelined `publish` and `commit` requests, and the records of ordered events.
#include "agent/rpc/session.h"

namespace starling::agent {

void RpcSession::Outcomes::on_outcome(std::uint64_t sequence, const order::Outcome& outcome) {
  --pending;
  if (session == nullptr) return;
  if (of_commits) return session->respond_to_commit(sequence, outcome.error);
  session->respond_to_publish(sequence, result_of(outcome));
}

void RpcSession::respond_to_publish(std::uint64_t sequence, const PublishResult& result) {
  const bool was_empty = output().empty();
  append_response(record_output(), sequence, result.error, result.warning);
  append(record_output(), result.published);
  if (was_empty) on_output_();
}

void RpcSession::respond_to_commit(std::uint64_t sequence, std::string_view error) {
  append_response(record_output(), sequence, error, {});
  on_output_();
}

bool RpcSession::ordering_has_space() {
  if (!waits_for_ordering_ && backend_.ordering().has_space()) return true;
  blocked_ = true;
  if (std::exchange(waits_for_ordering_, true)) return false;
  backend_.on_ordering_space([weak = weak_from_this()] {
    const std::shared_ptr<RpcSession> session = weak.lock();
    if (!session) return;
    session->waits_for_ordering_ = false;
    session->process();
    session->on_output_();
  });
  return false;
}

bool RpcSession::submit(const PublishRequest& request, std::uint64_t sequence) {
  if (!ordering_has_space()) return false;
  if (!publish_time_) publish_time_ = order_now();
  const auto event = publication_of(request);
  const std::expected<void, std::string> accepted =
      event ? backend_.ordering().publish(*publish_time_, *event, publications_, sequence)
            : std::unexpected(event.error());
  if (accepted) {
    ++publications_->pending;
  } else {
    respond_to_publish(sequence, {.error = accepted.error()});
  }
  return true;
}

void RpcSession::publish_ordered(const PublishRequest& request) {
  submit(request, header_.sequence);
}

void RpcSession::commit(const CommitRequest& request) {
  if (!ordering_has_space()) return;
  const auto accepted = agent::commit(backend_.ordering(), request, commits_, header_.sequence);
  if (!accepted) return respond(accepted.error());
  ++commits_->pending;
}

void RpcSession::topics(const TopicsRequest& request) {
  if (request.skip && !authorize("topics", "skip", true)) return;
  const auto response = list_topics(backend_.ordering(), request);
  respond(response ? "" : response.error());
  append(output_, response.value_or(TopicsResponse{}));
}

void RpcSession::stream(const StreamRequest& request) {
  const std::uint64_t stream = header_.sequence;
  const std::vector<EventFilter> filters = parse_event_filters(request.type);
  // The list is read first, because reading expires keys, which must not reach the new stream.
  KvResponse current;
  if (std::ranges::find(filters, "kv", &EventFilter::kind) != filters.end()) {
    backend_.kv({.operation = "list", .key = "", .stale = true},
                [&current](const KvResponse& listed, const std::string&) { current = listed; });
  }
  const std::string error = streams_.open(stream, filters);
  respond(error);
  if (!error.empty()) return;
  for (const KvEntry& entry : current.entries) streams_.publish(KvChange::of(entry), stream);
  if (current.ready) streams_.publish(KvChange{.live = true}, stream);
  close_if_records_dropped();
  streams_.pull();
}

void RpcSession::follow(const FollowRequest& request) {
  auto subscription = subscription_of(request);
  respond(subscription ? streams_.follow(header_.sequence, std::move(*subscription))
                       : subscription.error());
  streams_.pull();
}

void RpcSession::add_ordered(std::uint64_t stream, const HandlerEvent& event, bool live) {
  const std::size_t before = buffered();
  append_order_record(record_output(), stream, event);
  consumer_.added(buffered(), buffered() - before, live);
  if (before == 0 || busy()) on_output_();
}

}  // namespace starling::agent
