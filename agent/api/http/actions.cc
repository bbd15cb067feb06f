#include "agent/api/http/actions.h"

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/api/http/member_json.h"
#include "agent/api/single_event.h"
#include "node/member/base/durations.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

using Value = nlohmann::json;

// A payload of 16 MiB with some escapes.
constexpr std::size_t event_body_bytes_max = 32U << 20;

// Reads the fields of a JSON request body by name and keeps the first error.
class Fields {
 public:
  explicit Fields(std::string_view body)
      : json_(body.empty() ? Value::object() : Value::parse(body, nullptr, false)) {
    if (!json_.is_object()) {
      error_ = "request body is not a JSON object";
      json_ = Value::object();
    }
  }
  std::string text(const char* key, bool required = false) {
    const std::optional<Value> value = take(key);
    if (!value && required) fail(fmt::format("'{}' is missing", key));
    if (value && !value->is_string()) fail(fmt::format("'{}' is not a string", key));
    return value && value->is_string() ? value->get<std::string>() : std::string();
  }
  std::string payload() {
    if (!json_.contains("payload_base64")) return text("payload");
    if (json_.contains("payload")) fail("'payload' and 'payload_base64' exclude each other");
    auto bytes = base64_decode(text("payload_base64"));
    if (!bytes) fail("'payload_base64' is not base64");
    return std::move(bytes).value_or("");
  }
  bool boolean(const char* key) {
    const std::optional<Value> value = take(key);
    if (value && !value->is_boolean()) fail(fmt::format("'{}' is not a boolean", key));
    return value && value->is_boolean() && value->get<bool>();
  }
  std::vector<std::string> list(const char* key) {
    std::vector<std::string> texts;
    const std::optional<Value> value = take(key);
    if (value && !value->is_array()) fail(fmt::format("'{}' is not a list of strings", key));
    if (!value || !value->is_array()) return texts;
    for (const Value& each : *value) {
      if (!each.is_string()) fail(fmt::format("'{}' is not a list of strings", key));
      if (each.is_string()) texts.push_back(each.get<std::string>());
    }
    return texts;
  }
  Tags tags(const char* key) {
    Tags tags;
    const std::optional<Value> value = take(key);
    if (value && !value->is_object()) fail(fmt::format("'{}' is not an object of strings", key));
    if (!value || !value->is_object()) return tags;
    for (const auto& [name, each] : value->items()) {
      if (!each.is_string()) fail(fmt::format("'{}' is not an object of strings", key));
      if (each.is_string()) tags[name] = each.get<std::string>();
    }
    return tags;
  }
  bool cell_only() {
    const std::string scope = text("scope");
    if (!scope.empty() && scope != "cell" && scope != "fleet") fail("'scope' is not cell or fleet");
    return scope == "cell";
  }
  Duration duration(const char* key) {
    const std::string shown = text(key);
    if (shown.empty()) return {};
    const auto parsed = parse_duration(shown);
    if (!parsed) fail(fmt::format("'{}' is not a duration such as 5s", key));
    return parsed.value_or(Duration{});
  }
  // Call after reading all expected fields. Returns the first error, or "" if there is none.
  std::string first_error() {
    if (error_.empty() && !json_.empty()) {
      error_ = "unknown field " + go_quote(json_.begin().key());
    }
    return error_;
  }

 private:
  std::optional<Value> take(const char* key) {
    const auto at = json_.find(key);
    if (at == json_.end()) return std::nullopt;
    Value value = std::move(*at);
    json_.erase(at);
    return value;
  }
  void fail(std::string text) {
    if (error_.empty()) error_ = std::move(text);
  }

  Value json_;
  std::string error_;
};

// If the request is invalid, responds with 400 and returns true.
bool reject_if_invalid(Fields& fields, const HttpDone& done) {
  const std::string error = fields.first_error();
  if (!error.empty()) done(http_error(400, error));
  return !error.empty();
}

Backend::Done respond_when_done(const HttpDone& done) {
  return [done](const Error& error) {
    done(error.empty() ? HttpResponse{.body = "{}\n"} : http_error(error));
  };
}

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
  using Action = std::function<void(Fields&, const HttpDone&)>;
  const auto add = [&](std::string_view path, std::string_view description, Action action) {
    routes.add(
        {.method = "POST",
         .path = path,
         .description = description,
         .body_bytes_max = path == "/v1/event" ? event_body_bytes_max : http_body_bytes_usual,
         .handler = [action = std::move(action)](const HttpRequest& request, const HttpDone& done) {
           Fields fields(request.body);
           action(fields, done);
         }});
  };
  add("/v1/event", "Sends a user event.", [&backend](Fields& fields, const HttpDone& done) {
    EventRequest event{.name = fields.text("name", true),
                       .payload = fields.payload(),
                       .coalesce = fields.boolean("coalesce"),
                       .gossip = fields.text("gossip"),
                       .starling_only = fields.boolean("starling_only"),
                       .cell_only = fields.cell_only()};
    if (reject_if_invalid(fields, done)) return;
    send_single_event(
        backend, std::move(event), [done](const Error& error, std::string_view warning) {
          if (!error.empty()) return done(http_error(error));
          done({.body = warning.empty() ? "{}\n" : "{\"warning\": " + json_quote(warning) + "}\n"});
        });
  });
  add("/v1/query", "Sends a query and streams acks and responses until it times out.",
      [parts = QueryBody::Parts{backend, loop, keepalive_interval}](Fields& fields,
                                                                    const HttpDone& done) {
        const QueryRequest query{.name = fields.text("name", true),
                                 .payload = fields.payload(),
                                 .nodes = fields.list("nodes"),
                                 .tags = fields.tags("tags"),
                                 .timeout_ns = fields.duration("timeout").count(),
                                 .want_acks = true,
                                 .cell_only = fields.cell_only()};
        if (reject_if_invalid(fields, done)) return;
        ask(parts, query, done);
      });
  add("/v1/tags", "Sets and deletes tags of the local member.",
      [&backend](Fields& fields, const HttpDone& done) {
        const TagsRequest tags{.tags = fields.tags("set"), .delete_tags = fields.list("delete")};
        if (reject_if_invalid(fields, done)) return;
        backend.change_tags(tags, respond_when_done(done));
      });
  add("/v1/check", "Reports the result of a local TTL check.",
      [&backend](Fields& fields, const HttpDone& done) {
        const CheckUpdateRequest update{.id = fields.text("id", true),
                                        .status = fields.text("status", true),
                                        .output = fields.text("output")};
        if (reject_if_invalid(fields, done)) return;
        backend.update_check(update, respond_when_done(done));
      });
  add("/v1/join", "Joins a cluster through the given addresses.",
      [&backend](Fields& fields, const HttpDone& done) {
        const JoinRequest join{.existing = fields.list("addresses"),
                               .replay = fields.boolean("replay")};
        if (reject_if_invalid(fields, done)) return;
        backend.join(join, [done](std::size_t reached, const Error& error) {
          if (!error.empty()) return done(http_error(error));
          done({.body = fmt::format("{{\"reached\": {}}}\n", reached)});
        });
      });
  add("/v1/leave", "Leaves the cluster and stops the agent.",
      [&backend](Fields& fields, const HttpDone& done) {
        if (reject_if_invalid(fields, done)) return;
        backend.leave(respond_when_done(done));
      });
  add("/v1/force-leave", "Marks a failed member as left.",
      [&backend](Fields& fields, const HttpDone& done) {
        const ForceLeaveRequest leave{.node = fields.text("node", true),
                                      .prune = fields.boolean("prune")};
        if (reject_if_invalid(fields, done)) return;
        backend.force_leave(leave, respond_when_done(done));
      });
}

}  // namespace starling::agent
