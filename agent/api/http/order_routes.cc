#include "agent/api/http/order_routes.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "agent/api/http/event_stream.h"
#include "agent/api/http/member_json.h"
#include "agent/api/ordered_requests.h"
#include "node/member/base/durations.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr std::size_t follow_chunk_bytes = 32U << 10;

// Returns an error unless each of `flags` that is present has the value true or false.
std::string parameter_error(const HttpRequest& request,
                            std::initializer_list<std::string_view> flags) {
  for (const auto& [key, value] : request.arguments) {
    if (std::ranges::count(flags, key) == 0) continue;
    if (value != "true" && value != "false") return fmt::format("'{}' is not true or false", key);
  }
  return "";
}

// Sends the outcome of a publication or a commit as the response.
class OutcomeResponder : public order::OutcomeListener {
 public:
  enum Tag : std::uint64_t { publication, commit };
  explicit OutcomeResponder(HttpDone done) : done_(std::move(done)) {}

  void on_outcome(std::uint64_t tag, const order::Outcome& outcome) override {
    if (!outcome.error.empty()) {
      return done_(http_error(outcome.uncertain ? 504 : 409, outcome.error));
    }
    if (tag == commit) return done_({.body = "{}\n"});
    const PublishResult result = result_of(outcome);
    std::string body = fmt::format("{{\"id\": \"{}\", \"order\": \"{}\", \"duplicate\": {}",
                                   result.published.id, result.published.order, outcome.duplicate);
    if (!result.warning.empty()) body += ", \"warning\": " + json_quote(result.warning);
    done_({.body = body + "}\n"});
  }

 private:
  const HttpDone done_;
};

// Calls `handler` once the Ordering accepts requests. The server's limits on connections and bodies
// also bound the copies that wait here.
void when_ordering_has_space(Backend& backend, const HttpRequest& request, const HttpDone& done,
                             void (*handler)(order::Ordering&, const HttpRequest&,
                                             const HttpDone&)) {
  if (backend.ordering().has_space()) return handler(backend.ordering(), request, done);
  backend.on_ordering_space([&backend, request, done, handler] {
    when_ordering_has_space(backend, request, done, handler);
  });
}

void publish_request(order::Ordering& ordering, const HttpRequest& request, const HttpDone& done) {
  const std::string error = parameter_error(request, {"fallback", "optimistic", "starling_only"});
  if (!error.empty()) return done(http_error(400, error));
  if (request.argument("name").empty()) return done(http_error(400, "'name' is missing"));
  const std::string_view timeout_text = request.argument("timeout");
  const auto timeout = parse_duration(timeout_text.empty() ? "0s" : timeout_text);
  if (!timeout) return done(http_error(400, "'timeout' is not a duration such as 5s"));
  const auto publication =
      publication_of({.name = request.argument("name"),
                      .payload = request.body,
                      .topic = request.argument("topic"),
                      .order = request.argument("order"),
                      .timeout_ns = timeout->count(),
                      .fallback = request.argument("fallback") == "true",
                      .optimistic = request.argument("optimistic") == "true",
                      .client_id = request.argument("client_id"),
                      .starling_only = request.argument("starling_only") == "true"});
  if (!publication) return done(http_error(400, publication.error()));
  const auto accepted =
      ordering.publish(order_now(), *publication, std::make_shared<OutcomeResponder>(done),
                       OutcomeResponder::publication);
  if (!accepted) done(http_error(accepted.error()));
}

// Commits the cursor in the body of a PUT, or deletes the consumer.
void commit_request(order::Ordering& ordering, const HttpRequest& request, const HttpDone& done) {
  const auto accepted = commit(ordering,
                               {.consumer = request.name,
                                .cursor = std::string(trim_space(request.body)),
                                .remove = request.method == "DELETE"},
                               std::make_shared<OutcomeResponder>(done), OutcomeResponder::commit);
  if (!accepted) done(http_error(accepted.error()));
}

std::string_view stream_event_name(order::Delivery::Kind kind) {
  switch (kind) {
    case order::Delivery::Kind::event:
      return "ordered";
    case order::Delivery::Kind::gap:
      return "gap";
    case order::Delivery::Kind::tentative:
      return "tentative";
    case order::Delivery::Kind::voided:
      return "void";
    case order::Delivery::Kind::progress:
      return "progress";
  }
  std::unreachable();
}

// Appends the JSON fields of an event or a gap, each preceded by a comma.
void append_delivery_fields(std::string& out, const order::Delivery& delivery) {
  const auto text = [&](std::string_view key, std::string_view value) {
    out.append(", \"").append(key).append("\": ");
    append_json(out, value);
  };
  const bool is_gap = delivery.kind == order::Delivery::Kind::gap;
  text("topic", delivery.topic);
  text("order", to_text(delivery.order));
  text("sender", delivery.sender);
  if (!is_gap || delivery.sequenced()) {
    out += ", \"id\": \"";
    order::append_id(delivery, out);
    out += '"';
  }
  if (is_gap) {
    if (delivery.sequenced()) text("after", order::to_text({{delivery.group, delivery.after}}));
    fmt::format_to(std::back_inserter(out), ", \"missed\": {}", delivery.missed);
    return;
  }
  if (delivery.tentative_id != 0) text("tentative_id", std::to_string(delivery.tentative_id));
  if (delivery.late) out += ", \"late\": true";
  text("name", delivery.name);
  fmt::format_to(std::back_inserter(out), ", \"timestamp\": {}, ", delivery.timestamp);
  append_json_bytes(out, "payload", as_text(delivery.payload));
}

// The server-sent events of one follower. The id of each is the cursor after it.
class FollowBody : public HttpBody {
 public:
  // `place` is held as long as the body exists, so that its use count is the number of followers.
  FollowBody(EventLoop& loop, std::shared_ptr<void> place) : loop_(loop), place_(std::move(place)) {
    schedule_comment();
  }
  ~FollowBody() override { loop_.cancel(comment_timer_); }
  FollowBody(const FollowBody&) = delete;
  FollowBody& operator=(const FollowBody&) = delete;

  std::expected<void, std::string> subscribe(order::Ordering& ordering,
                                             order::Subscription subscription) {
    subscription.on_ready = [this] { wake_(); };
    auto consumer = ordering.subscribe(order_now(), std::move(subscription));
    if (!consumer) return std::unexpected(consumer.error());
    consumer_ = std::move(*consumer);
    return {};
  }

  Then read(std::string& out) override {
    if (out.capacity() > 4 * follow_chunk_bytes) out.shrink_to_fit();
    if (std::exchange(comment_due_, false)) out += ":\n\n";
    while (out.size() < follow_chunk_bytes) {
      const order::Delivery* const delivery = consumer_->next();
      if (delivery == nullptr) return Then::wait;
      fmt::format_to(std::back_inserter(out),
                     "id: {0}\nevent: {1}\ndata: {{\"event\": \"{1}\", \"cursor\": \"{0}\"",
                     order::to_text(consumer_->cursor()), stream_event_name(delivery->kind));
      if (delivery->kind != order::Delivery::Kind::progress) append_delivery_fields(out, *delivery);
      out += "}\n\n";
    }
    return Then::more;
  }
  void on_wake(std::function<void()> wake) override { wake_ = std::move(wake); }

 private:
  void schedule_comment() {
    comment_timer_ = loop_.after(EventStreams::comment_interval, [this] {
      comment_due_ = true;
      schedule_comment();
      wake_();
    });
  }

  EventLoop& loop_;
  const std::shared_ptr<void> place_;
  std::function<void()> wake_ = [] {};
  EventLoop::TimerId comment_timer_ = 0;
  bool comment_due_ = false;
  std::unique_ptr<order::Consumer> consumer_;
};

std::expected<order::Subscription, std::string> subscription_in(const HttpRequest& request) {
  const std::string error = parameter_error(request, {"optimistic", "total_only"});
  if (!error.empty()) return std::unexpected(error);
  // A reconnecting EventSource repeats its URL, so the header has priority.
  const std::string_view after =
      request.last_event_id.empty() ? request.argument("after") : request.last_event_id;
  return subscription_of({.topic = std::string(request.argument("topic")),
                          .after = std::string(after),
                          .optimistic = request.argument("optimistic") == "true",
                          .consumer = std::string(request.argument("consumer")),
                          .total_only = request.argument("total_only") == "true"});
}

}  // namespace

void add_order_routes(HttpRoutes& routes, Backend& backend, EventLoop& loop) {
  const auto writer = [&backend](auto handler) {
    return [&backend, handler](const HttpRequest& request, const HttpDone& done) {
      when_ordering_has_space(backend, request, done, handler);
    };
  };
  routes.serve("POST /v1/publish", writer(&publish_request));
  routes.serve("GET /v1/follow", [&backend, &loop, place = std::make_shared<bool>()](
                                     const HttpRequest& request, const HttpDone& done) {
    if (place.use_count() > http_followers_max) {
      return done(http_busy("too many followers"));
    }
    auto subscription = subscription_in(request);
    if (!subscription) return done(http_error(400, subscription.error()));
    auto body = std::make_unique<FollowBody>(loop, place);
    const auto subscribed = body->subscribe(backend.ordering(), std::move(*subscription));
    if (!subscribed) return done(http_error(400, subscribed.error()));
    done({.body = std::string(EventStreams::preamble),
          .type = EventStreams::content_type,
          .rest = std::move(body)});
  });
  routes.serve("PUT /v1/consumers/NAME", writer(&commit_request));
  routes.serve("DELETE /v1/consumers/NAME", writer(&commit_request));
}

}  // namespace starling::agent
