#include "agent/api/http/kv_routes.h"

#include <algorithm>

#include <fmt/format.h>

#include "agent/api/http/member_json.h"
#include "node/member/base/durations.h"

namespace starling::agent {
namespace {

constexpr std::size_t kv_page_entries = 64;  // about 64 KiB with the largest values

std::string kv_entry_json(const KvEntry& entry) {
  std::string out = "{";
  append_json_bytes(out, "key", entry.key);
  append_json_bytes(out.append(", "), "value", entry.value);
  append_json(out.append(", \"writer\": "), entry.writer);
  out += fmt::format(", \"id\": {}", entry.id);
  if (entry.ttl_ns > 0) out += fmt::format(", \"ttl_ms\": {}", entry.ttl_ms());
  return out + "}";
}

// Whether the query has `name` without a value, or with a value other than false or 0.
bool has_kv_option(const HttpRequest& request, std::string_view name) {
  return std::ranges::any_of(request.arguments, [name](const auto& argument) {
    return argument.first == name && argument.second != "false" && argument.second != "0";
  });
}

HttpResponse execute_kv(KvManager& store, const std::string& operation, const HttpRequest& http) {
  const std::string_view ttl_text = http.argument("ttl");
  Duration ttl{};
  if (!ttl_text.empty()) {
    const auto parsed = parse_duration(ttl_text);
    if (!parsed) return http_error(400, "'ttl' is not a duration such as 30s");
    ttl = *parsed;
  }
  const auto answer = store.handle({.operation = operation,
                                    .key = http.name,
                                    .value = http.body,
                                    .ttl_ns = ttl.count(),
                                    .stale = has_kv_option(http, "stale")});
  if (!answer) return http_error(answer.error());
  const KvEntry& entry = answer->entries.front();
  if (has_kv_option(http, "raw")) return {.body = entry.value, .type = "application/octet-stream"};
  return {.body = kv_entry_json(entry) + "\n"};
}

// Reads the keys with a prefix in order, one page at a time.
struct KvPager {
  const KvManager& store;
  std::string prefix;
  std::string last = {};  // the last key that was returned
  bool ended = false;

  std::vector<KvEntry> next() {
    std::vector<KvEntry> page = store.list(prefix, last, kv_page_entries);
    if (!page.empty()) last = page.back().key;
    ended = page.size() < kv_page_entries;
    return page;
  }
};

class KvListBody : public HttpBody {
 public:
  explicit KvListBody(KvPager pager) : pager_(std::move(pager)) {}
  Then read(std::string& out) override {
    for (const KvEntry& entry : pager_.next()) {
      out.append(std::exchange(separator_, ",\n  ")).append(kv_entry_json(entry));
    }
    if (pager_.ended) out += "\n]}\n";
    return pager_.ended ? Then::end : Then::more;
  }

 private:
  KvPager pager_;
  const char* separator_ = "\n  ";
};

class KvTopic : public StreamTopic {
 public:
  KvTopic(KvManager& store, std::string_view prefix, StreamOutput& out)
      : pager_{store, std::string(prefix)},
        out_(out),
        callback_(store.changes().add([this](const KvChange& change) { on_change(change); })) {}

  bool send_initial_batch() override {
    for (const KvEntry& entry : pager_.next()) out_.send("kv-set", kv_entry_json(entry));
    if (pager_.store.replica().ready()) on_change({.live = true});
    return !pager_.ended;
  }

 private:
  void on_change(const KvChange& change) {
    if (change.live) {
      if (pager_.ended) out_.send("kv-live", "{}");
      return;
    }
    // A later page includes the changes of the keys that it lists.
    if (!change.key.starts_with(pager_.prefix) || (!pager_.ended && change.key > pager_.last))
      return;
    out_.send(change.deleted ? "kv-delete" : "kv-set", kv_entry_json(change.entry()));
  }

  KvPager pager_;
  StreamOutput& out_;
  CallbackHandle callback_;
};

}  // namespace

void add_kv_routes(HttpRoutes& routes, EventStreams& streams, KvManager& store) {
  routes.serve("GET /v1/kv", [&store](const HttpRequest& request, const HttpDone& done) {
    const auto readable = store.prepare_read(has_kv_option(request, "stale"));
    if (!readable) return done(http_error(readable.error()));
    done({.body = "{\"entries\": [",
          .rest = std::make_unique<KvListBody>(
              KvPager{store, std::string(request.argument("prefix"))})});
  });
  const auto handler = [&store](const char* operation) {
    return [&store, operation](const HttpRequest& request, const HttpDone& done) {
      done(execute_kv(store, operation, request));
    };
  };
  routes.serve("GET /v1/kv/KEY", handler("get"));
  routes.serve("PUT /v1/kv/KEY", handler("set"));
  routes.serve("DELETE /v1/kv/KEY", handler("delete"));
  streams.add("kv", [&store](const HttpRequest& request, StreamOutput& out) {
    return std::make_unique<KvTopic>(store, request.argument("prefix"), out);
  });
}

}  // namespace starling::agent
