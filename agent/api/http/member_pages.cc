#include "agent/api/http/member_pages.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/api/http/member_cursor.h"
#include "agent/api/http/member_json.h"
#include "agent/api/rpc/explain_messages.h"

namespace starling::agent {
namespace {

constexpr std::string_view ndjson_type = "application/x-ndjson";
constexpr std::size_t member_chunk_bytes = 16 * 1024;

// {"members": [...], "next": ROW}
class PageBody : public HttpBody {
 public:
  PageBody(MemberCursor cursor, std::size_t limit, std::uint64_t cursor_base)
      : cursor_(std::move(cursor)), left_(limit), cursor_base_(cursor_base) {}
  Then read(std::string& out) override {
    const bool more = cursor_.visit_batch([&](const MemberView& member) {
      out += std::exchange(first_, false) ? "\n" : ",\n";
      append_json(out, member);
      return --left_ > 0 && out.size() < member_chunk_bytes;
    });
    if (more && left_ > 0) return Then::more;
    out += "\n]";
    if (more) out += fmt::format(", \"next\": {}", cursor_base_ + cursor_.row());
    out += "}\n";
    return Then::end;
  }

 private:
  MemberCursor cursor_;
  std::size_t left_;
  const std::uint64_t cursor_base_;
  bool first_ = true;
};

// Streams one member per line.
class ListBody : public HttpBody {
 public:
  ListBody(MemberCursor cursor, std::shared_ptr<std::size_t> open)
      : cursor_(std::move(cursor)), open_(std::move(open)) {
    ++*open_;
  }
  ~ListBody() override { --*open_; }
  ListBody(const ListBody&) = delete;
  ListBody& operator=(const ListBody&) = delete;
  Then read(std::string& out) override {
    const bool more = cursor_.visit_batch([&](const MemberView& member) {
      append_json(out, member);
      out += '\n';
      return out.size() < member_chunk_bytes;
    });
    return more ? Then::more : Then::end;
  }

 private:
  MemberCursor cursor_;
  const std::shared_ptr<std::size_t> open_;
};

struct Counts {
  std::array<std::uint32_t, 8> by_status{};  // indexed by MemberStatus
  std::uint32_t all = 0;

  void add(MemberStatus status) {
    ++by_status.at(static_cast<std::size_t>(status));
    ++all;
  }
  void add(const Counts& other) {
    for (std::size_t i = 0; i < by_status.size(); ++i) by_status[i] += other.by_status[i];
    all += other.all;
  }
  std::string json() const {
    const auto of = [this](MemberStatus status) {
      return by_status.at(static_cast<std::size_t>(status));
    };
    return fmt::format("\"alive\": {}, \"leaving\": {}, \"left\": {}, \"failed\": {}",
                       of(MemberStatus::alive), of(MemberStatus::leaving), of(MemberStatus::left),
                       of(MemberStatus::failed));
  }
};

class SummaryBody : public HttpBody {
 public:
  SummaryBody(MemberCursor cursor, std::string tag)
      : cursor_(std::move(cursor)), tag_(std::move(tag)) {}
  Then read(std::string& out) override {
    const bool more = cursor_.visit_batch([&](const MemberView& member) {
      all_.add(member.status);
      if (!tag_.empty()) counts_of(tag_in(member.tags, tag_)).add(member.status);
      return true;
    });
    if (more) return Then::more;
    finish(out);
    return Then::end;
  }

 private:
  Counts& counts_of(std::string_view value) {
    const auto at = values_.find(value);
    if (at != values_.end()) return at->second;
    if (values_.size() >= MemberPages::values_max) return other_;
    return values_[std::string(value)];
  }
  void finish(std::string& out) {
    out = "{\"all\": {" + all_.json() + "}";
    if (!tag_.empty()) {
      std::vector<std::pair<std::string_view, Counts>> largest(values_.begin(), values_.end());
      const auto reported = std::min(largest.size(), MemberPages::values_reported_max);
      std::ranges::partial_sort(largest, largest.begin() + static_cast<std::ptrdiff_t>(reported),
                                std::ranges::greater(),
                                [](const auto& value) { return value.second.all; });
      out += ", \"by\": ";
      append_json(out, tag_);
      out += ", \"values\": [";
      for (std::size_t i = 0; i < reported; ++i) {
        out += i == 0 ? "\n{\"value\": " : ",\n{\"value\": ";
        append_json(out, largest[i].first);
        out += ", " + largest[i].second.json() + "}";
      }
      for (std::size_t i = reported; i < largest.size(); ++i) other_.add(largest[i].second);
      out += "\n], \"other\": {" + other_.json() + "}";
    }
    out += "}\n";
  }

  MemberCursor cursor_;
  const std::string tag_;  // if empty, only the totals are reported
  Counts all_, other_;
  std::map<std::string, Counts, std::less<>> values_;
};

}  // namespace

void MemberPages::add_to(HttpRoutes& routes) {
  routes.serve("GET /v1/members", std::bind_front(&MemberPages::members, this));
  if (backend_ != nullptr)
    routes.serve("GET /v1/members/NAME", std::bind_front(&MemberPages::member, this));
  routes.serve("GET /v1/summary", std::bind_front(&MemberPages::summary, this));
}

void MemberPages::members(const HttpRequest& request, const HttpDone& done) {
  auto cursor = MemberCursor::from(request, mirror_);
  if (!cursor) return done(http_error(400, cursor.error()));
  const bool all = request.argument("format") == "ndjson" ||
                   request.accept.find(ndjson_type) != std::string::npos;
  if (!all) {
    const std::uint64_t limit =
        std::max<std::uint64_t>(1, request.number("limit", page_members_max, page_members_max));
    return done(
        {.body = "{\"members\": [",
         .rest = std::make_unique<PageBody>(std::move(*cursor), limit, request.cursor_base)});
  }
  if (*lists_ >= lists_max) return done(http_busy("too many member lists in progress"));
  done({.body = {},
        .type = ndjson_type,
        .rest = std::make_unique<ListBody>(std::move(*cursor), lists_)});
}

void MemberPages::member(const HttpRequest& request, const HttpDone& done) {
  backend_->explain(
      {.node = request.name}, [this, name = request.name, done](const ExplainResponse& explained,
                                                                const std::string& error) {
        const auto row = mirror_.find(name);
        if (!row && !error.empty()) return done(http_error(404, error));
        std::string body = "{\"member\": ";
        if (row) {
          append_json(body, *row);
        } else {
          body += "null";
        }
        done({.body = body + ", \"explain\": " + line_of(explanation_json(explained)) + "}\n"});
      });
}

void MemberPages::summary(const HttpRequest& request, const HttpDone& done) {
  auto cursor = MemberCursor::from(request, mirror_);
  if (!cursor) return done(http_error(400, cursor.error()));
  done({.rest = std::make_unique<SummaryBody>(std::move(*cursor),
                                              std::string(request.argument("by")))});
}

}  // namespace starling::agent
