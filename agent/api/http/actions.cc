#include "agent/api/http/actions.h"

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "agent/api/http/json_form.h"
#include "agent/api/http/member_json.h"
#include "agent/api/operations.h"
#include "agent/api/rpc/messages.h"
#include "agent/api/single_event.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

// Streams a query's acks and responses, one per line, until the query times out. Up to 1 MiB is
// buffered for a slow client; further lines are dropped. The query is canceled when the client
// disconnects. To detect that, the body periodically writes a space, which JSON ignores. Otherwise
// abandoned queries with long timeouts would use up all connections.
class QueryBody : public HttpBody {
 public:
  static constexpr std::size_t waiting_bytes_max = std::size_t{1} << 20;
  struct Lines {
    std::string waiting;
    std::size_t lost = 0;
    bool finished = false;
    QueryTicket ticket = 0;
    std::function<void()> wake;

    void add(const std::string& line) {
      if (waiting.size() + line.size() > waiting_bytes_max) {
        ++lost;
        return;
      }
      waiting += line + "\n";
      if (wake) wake();
    }
    void end() {
      finished = true;
      waiting += lost == 0 ? "{\"done\": true}\n"
                           : fmt::format("{{\"done\": true, \"lost\": {}}}\n", lost);
      if (wake) wake();
    }
  };
  struct Parts {
    Backend& backend;
    EventLoop& loop;
    Duration keepalive_interval;
  };
  QueryBody(const Parts& parts, std::shared_ptr<Lines> lines)
      : parts_(parts), lines_(std::move(lines)) {
    schedule_keepalive();
  }
  ~QueryBody() override {
    parts_.loop.cancel(keepalive_timer_);
    lines_->wake = nullptr;
    if (!lines_->finished && lines_->ticket != 0) parts_.backend.forget_query(lines_->ticket);
  }
  QueryBody(const QueryBody&) = delete;
  QueryBody& operator=(const QueryBody&) = delete;

  Then read(std::string& out) override {
    std::swap(out, lines_->waiting);
    return lines_->finished ? Then::end : Then::wait;
  }
  void on_wake(std::function<void()> wake) override { lines_->wake = std::move(wake); }

 private:
  void schedule_keepalive() {
    keepalive_timer_ = parts_.loop.after(parts_.keepalive_interval, [this] {
      if (lines_->waiting.empty()) lines_->waiting = " ";
      if (lines_->wake) lines_->wake();
      schedule_keepalive();
    });
  }

  const Parts parts_;
  EventLoop::TimerId keepalive_timer_ = 0;
  const std::shared_ptr<Lines> lines_;
};

void ask(const QueryBody::Parts& parts, const QueryRequest& query, const HttpDone& done) {
  const auto lines = std::make_shared<QueryBody::Lines>();
  const auto line = [](std::string_view kind, std::string_view from) {
    std::string text = fmt::format("{{\"{}\": ", kind);
    append_json(text, from);
    return text;
  };
  QueryCallbacks callbacks;
  callbacks.on_ack = [=](std::string_view from) { lines->add(line("ack", from) + "}"); };
  callbacks.on_response = [=](std::string_view from, std::string_view payload) {
    std::string text = line("response", from) + ", ";
    append_json_bytes(text, "payload", payload);
    lines->add(text + "}");
  };
  callbacks.named_ack_bytes_max = QueryBody::waiting_bytes_max / 2;
  callbacks.on_counted_acks = [=](std::string_view cell, std::uint64_t acks) {
    lines->add(fmt::format("{}, \"count\": {}}}", line("counted_acks", cell), acks));
  };
  callbacks.on_incomplete = [=](std::string_view cell, std::string_view reason) {
    lines->add(line("incomplete", cell) + ", \"reason\": " + json_quote(reason) + "}");
  };
  callbacks.on_done = [=] { lines->end(); };
  const QueryTicket ticket = parts.backend.send_query(
      query, std::move(callbacks), [parts, lines, done](const Error& error) {
        if (!error.empty()) return done(http_error(error));
        done({.type = "application/x-ndjson", .rest = std::make_unique<QueryBody>(parts, lines)});
      });
  lines->ticket = ticket;
}

}  // namespace

void add_actions(HttpRoutes& routes, Backend& backend, EventLoop& loop,
                 Duration keepalive_interval) {
  for (const Operation& row : all_operations()) {
    if (row.serve_http == nullptr) continue;
    routes.serve(row.http, [&row, &backend](const HttpRequest& request, const HttpDone& done) {
      row.serve_http(backend, request.body, [done](const Error& error, std::string_view body) {
        done(error.empty() ? HttpResponse{.body = std::string(body)} : http_error(error));
      });
    });
  }
  routes.serve("GET /v1/openapi.json", [](const HttpRequest&, const HttpDone& done) {
    done({.body = openapi_description()});
  });
  routes.serve("POST /v1/event", [&backend](const HttpRequest& request, const HttpDone& done) {
    EventRequest event;
    const std::string invalid = read_json_fields(request.body, json_fields(event));
    if (!invalid.empty()) return done(http_error(400, invalid));
    send_single_event(
        backend, std::move(event), [done](const Error& error, std::string_view warning) {
          if (!error.empty()) return done(http_error(error));
          done({.body = warning.empty() ? "{}\n" : "{\"warning\": " + json_quote(warning) + "}\n"});
        });
  });
  const QueryBody::Parts parts{backend, loop, keepalive_interval};
  routes.serve("POST /v1/query", [parts](const HttpRequest& request, const HttpDone& done) {
    QueryRequest query{.want_acks = true};
    const std::string invalid = read_json_fields(request.body, json_fields(query));
    invalid.empty() ? ask(parts, query, done) : done(http_error(400, invalid));
  });
}

}  // namespace starling::agent
