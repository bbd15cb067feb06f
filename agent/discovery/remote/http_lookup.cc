#include "agent/discovery/remote/http_lookup.h"

#include <nlohmann/json.hpp>

#include "agent/api/http/event_stream.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr std::string_view stream_route = "/v1/stream";
constexpr std::string_view foreign_cursor =
    "the cursor is from another directory or run; start at the first page";
constexpr std::array<std::string_view, 7> directory_routes{
    "/v1/members",       "/v1/members/NAME",  "/v1/summary", "/v1/services",
    "/v1/services/NAME", "/v1/sd/prometheus", stream_route};
// A directory cannot make another agent serve HTML.
constexpr std::array<std::string_view, 3> directory_types{json_type, "application/x-ndjson",
                                                          EventStreams::content_type};

bool is_directory_route(const HttpRoute& route) {
  return route.method == "GET" && std::ranges::count(directory_routes, route.path) > 0;
}

// Returns the stream request with only the topics that a directory serves, or only the others.
HttpRequest with_topics(HttpRequest request, bool of_directory) {
  std::string topics;
  for (const std::string& topic : split(request.argument("topics"), ',')) {
    if ((topic == "map" || topic == "members") == of_directory)
      topics += (topics.empty() ? "" : ",") + topic;
  }
  request.arguments.emplace_back("topics", topics);
  return request;
}

// A cursor is a row, with the id of its table in the upper bits. JavaScript represents it exactly.
void serve_from_table(std::uint64_t table, HttpRequest request, const HttpHandler& local,
                      HttpDone done) {
  request.cursor_base = table << 32;
  if (const std::uint64_t from = request.number("from", 0, UINT64_MAX); from > UINT32_MAX) {
    if (from >> 32 != table) return done(http_error(410, foreign_cursor));
    request.arguments.emplace_back("from", std::to_string(from - request.cursor_base));
  }
  local(request, std::move(done));
}

HttpLookupHead head_of(const RemoteBody& body) {
  return read_message<HttpLookupHead>(as_bytes(body.head().value_or("")))
      .value_or(HttpLookupHead{});
}

// A directory's event stream, which continues at another directory if that one is lost. The client
// has then missed changes, so it receives `reload` before the new initial state.
class RemoteEventStream final : public ChunkSource {
 public:
  RemoteEventStream(Directories& directories, std::string request, std::unique_ptr<RemoteBody> body)
      : directories_(directories), request_(std::move(request)), body_(std::move(body)) {
    check_.after(check_interval);
  }

  Then read(std::string& out) override {
    std::string chunk;
    const Then then = body_->read(chunk);
    if (reloads_) {
      if (!body_->head() && then == Then::wait) return then;
      reloads_ = false;
      out = EventStreams::reload;
      if (head_of(*body_).status != 200) return Then::end;
    }
    if (then == Then::failed) {
      reopen();
      return Then::wait;
    }
    partial_ += chunk;
    if (const std::size_t end = partial_.rfind("\n\n"); end != std::string::npos) {
      out.append(partial_, 0, end + 2);
      partial_.erase(0, end + 2);
    }
    return partial_.size() > StreamOutput::waiting_bytes_max ? Then::end : then;
  }
  void on_wake(std::function<void()> wake) override { body_->on_wake(wake_ = std::move(wake)); }

 private:
  // The roster drops a directory long before its channel times out.
  static constexpr Duration check_interval = std::chrono::milliseconds(250);

  void check() {
    check_.after(check_interval);
    if (!reloads_ && !directories_.lists(*body_->server())) reopen();
  }
  void reopen() {
    body_ = std::make_unique<RemoteBody>(directories_, fleet::ChannelKind::http_lookup, request_,
                                         std::vector<Endpoint>(), RemoteBody::Length::endless);
    body_->on_wake(wake_);
    partial_.clear();
    reloads_ = true;
  }

  Directories& directories_;
  const std::string request_;
  std::unique_ptr<RemoteBody> body_;
  std::string partial_;   // an incomplete event, which the next directory would not continue
  bool reloads_ = false;  // read() has yet to see the status of `body_`
  std::function<void()> wake_ = [] {};
  member::Timer check_{directories_.channels().context(), [this] { check(); }};
};

HttpResponse response_of(std::unique_ptr<RemoteBody> body, Directories& directories,
                         const std::string& request) {
  if (!body->head()) {
    std::string error;
    body->read(error);
    return error.contains(foreign_cursor) ? http_error(410, foreign_cursor) : http_busy(error);
  }
  const HttpLookupHead head = head_of(*body);
  const auto type = std::ranges::find(directory_types, head.type);
  if (type == directory_types.end() || head.status < 200 || head.status > 599)
    return http_error(502, "invalid response from a directory");
  HttpResponse response{.status = head.status, .type = *type};
  if (*type == EventStreams::content_type) {
    response.rest = std::make_unique<RemoteEventStream>(directories, request, std::move(body));
  } else {
    response.rest = std::move(body);
  }
  if (head.stale) response.headers.emplace_back("Starling-Stale", "true");
  return response;
}

class MergedEventStreams final : public ChunkSource {
 public:
  explicit MergedEventStreams(std::array<std::unique_ptr<ChunkSource>, 2> streams)
      : streams_(std::move(streams)) {}

  // Changes to the other stream only between two events.
  Then read(std::string& out) override {
    bool more = false;
    for (int turn = 0; turn < 2; ++turn) {
      const Then then = streams_[current_]->read(out);
      if (then == Then::end || then == Then::failed) return then;
      more |= then == Then::more || !out.empty();
      for (const char each :
           std::string_view(out).substr(out.size() - std::min<std::size_t>(out.size(), 2)))
        line_ends_ = each == '\n' ? line_ends_ + 1 : 0;
      if (line_ends_ >= 2) current_ = 1 - current_;
      if (!out.empty()) break;
    }
    return more ? Then::more : Then::wait;
  }
  void on_wake(std::function<void()> wake) override {
    for (const auto& stream : streams_) stream->on_wake(wake);
  }

 private:
  std::array<std::unique_ptr<ChunkSource>, 2> streams_;
  std::size_t current_ = 0;
  std::size_t line_ends_ = 2;  // at the end of the output so far
};

}  // namespace

std::unique_ptr<ChunkSource> merge_event_streams(
    std::array<std::unique_ptr<ChunkSource>, 2> streams) {
  return std::make_unique<MergedEventStreams>(std::move(streams));
}

HttpForwarder::HttpForwarder(Directories& directories, const MembersMirror& cell,
                             HttpRoutes& routes)
    : directories_(directories), cell_(cell) {
  for (HttpRoute& route : routes.all()) {
    if (!is_directory_route(route)) continue;
    route.handler = [this, path = route.path, local = route.handler](const HttpRequest& request,
                                                                     HttpDone done) {
      if (is_local(path, request))
        return serve_from_table(directories_.table_id(), request, local, std::move(done));
      if (path == stream_route) return forward_stream(request, local, std::move(done));
      forward(request, std::move(done));
    };
  }
}

bool HttpForwarder::is_local(std::string_view route, const HttpRequest& request) const {
  if (directories_.stores_all() || request.argument("scope") == "cell") return true;
  if (route == "/v1/members/NAME") {
    // A member that has left may have moved to another cell.
    const auto member = cell_.find(request.name);
    return member && member->status != MemberStatus::left;
  }
  if (route == "/v1/services/NAME") return directories_.stores_service(request.name);
  if (route == "/v1/sd/prometheus") return directories_.stores_service(request.argument("service"));
  return route == stream_route && with_topics(request, true).argument("topics").empty();
}

void HttpForwarder::forward(const HttpRequest& request, HttpDone done) {
  const std::string lookup = encode_fields(HttpLookup{request});
  const auto length =
      request.path == stream_route ? RemoteBody::Length::endless : RemoteBody::Length::finite;
  const auto entry = pending_.insert(
      pending_.end(), std::make_unique<RemoteBody>(directories_, fleet::ChannelKind::http_lookup,
                                                   lookup, std::vector<Endpoint>(), length));
  (*entry)->on_wake([this, entry, lookup, done = std::move(done)] {
    std::unique_ptr<RemoteBody> body = std::move(*entry);
    pending_.erase(entry);
    body->on_wake([] {});
    done(response_of(std::move(body), directories_, lookup));
  });
}

void HttpForwarder::forward_stream(const HttpRequest& request, const HttpHandler& local,
                                   HttpDone done) {
  forward(with_topics(request, true), [own = with_topics(request, false), local,
                                       done](HttpResponse remote) {
    if (remote.status != 200 || own.argument("topics").empty()) return done(std::move(remote));
    // EventStreams::open() responds during the call.
    local(own, [&](HttpResponse response) {
      if (response.rest)
        response.rest = merge_event_streams({std::move(remote.rest), std::move(response.rest)});
      done(std::move(response));
    });
  });
}

fleet::CallServer::Options http_lookups(Context& context, const HttpRoutes& routes) {
  const auto serve = [&context, &routes](Bytes message,
                                         const std::shared_ptr<fleet::Reply>& reply) {
    auto lookup = read_message<HttpLookup>(message);
    if (!lookup) return reply->finish("invalid request");
    HttpRequest request = std::move(lookup->request);
    if (request.path == stream_route) request = with_topics(std::move(request), true);
    request.method = "GET";
    const HttpRoutes::Found found = routes.find(request.method, request.path);
    if (found.route == nullptr || !is_directory_route(*found.route))
      return reply->finish("unknown route");
    request.name = found.name;
    const bool continues = request.number("from", 0, UINT64_MAX) > 0;
    found.route->handler(
        request, [&context, continues, weak = std::weak_ptr(reply)](HttpResponse response) {
          const auto open = weak.lock();
          if (!open) return;
          // The client then asks the next directory. No other one knows a valid cursor.
          if (response.status == 410 || (response.status == 503 && !continues))
            return open->finish(nlohmann::json::parse(response.body).value("error", "busy"));
          const bool stale = std::ranges::any_of(response.headers, [](const auto& header) {
            return header.first == "Starling-Stale";
          });
          const HttpLookupHead head{response.status, std::string(response.type), stale};
          send_body(context, *open,
                    {encode_fields(head), std::move(response.body), std::move(response.rest)});
        });
  };
  return {.kind = fleet::ChannelKind::http_lookup, .calls_max = 128, .handler = serve};
}

}  // namespace starling::agent
