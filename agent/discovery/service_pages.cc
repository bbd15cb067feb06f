#include "agent/discovery/service_pages.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "agent/api/http/member_cursor.h"
#include "agent/api/http/member_json.h"
#include "agent/base/dns/addresses.h"
#include "core/base/endpoint.h"
#include "core/base/hash.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr std::size_t service_piece_bytes = 16 * 1024;

// Iterates over a service's instances in batches. Instances may change between batches.
class InstancesWalk {
 public:
  InstancesWalk(const ServiceIndex& services, std::string name, RowSet::Row row)
      : services_(services), name_(std::move(name)), row_(row) {}

  // Calls visit(const ServiceIndex::Instance&), which returns whether to continue. Returns false at
  // the end. The cursor is a row, so all instances of a member are visited together.
  template <class Visit>
  bool visit_batch(Visit&& visit) {
    const ServiceIndex::Service* const service = services_.find(name_);
    if (service == nullptr) return false;
    const Instant until = EventLoop::now() + MemberCursor::batch_time;
    for (std::size_t i = 0; i < MemberCursor::batch_rows; ++i) {
      if (i > 0 && EventLoop::now() > until) break;
      const auto row = service->rows.next(row_);
      if (!row) return false;
      row_ = *row + 1;
      bool proceed = true;
      for (const auto& instance : services_.instances(*service, *row))
        proceed = visit(instance) && proceed;
      if (!proceed) break;
    }
    return true;
  }
  RowSet::Row row() const { return row_; }

 private:
  const ServiceIndex& services_;
  const std::string name_;
  RowSet::Row row_;
};

// {"instances": [...], "next": ROW}
class InstancesBody : public HttpBody {
 public:
  InstancesBody(InstancesWalk walk, std::size_t limit, std::uint64_t cursor_base)
      : walk_(std::move(walk)), left_(limit), cursor_base_(cursor_base) {}
  Then read(std::string& out) override {
    const bool more = walk_.visit_batch([&](const ServiceIndex::Instance& instance) {
      const MemberView& member = instance.member;
      out += std::exchange(first_, false) ? "\n{\"name\": " : ",\n{\"name\": ";
      append_json(out, member.name);
      out += fmt::format(
          R"(, "id": "{}", "address": "{}", "port": {}, "up": {}, "status": "{}", "state": )",
          instance.tag.instance_id(), format_address(instance.endpoint().address),
          instance.tag.port, instance.up, to_text(member.status));
      append_json(out, instance.tag.state.empty() ? std::string_view("up") : instance.tag.state);
      out += fmt::format(R"(, "tags": {}, "meta": {}}})", line_of(instance.tag.tags),
                         line_of(instance.tag.meta));
      if (left_ > 0) --left_;
      return left_ > 0 && out.size() < service_piece_bytes;
    });
    if (more && left_ > 0) return Then::more;
    out += "\n]";
    if (more) out += fmt::format(", \"next\": {}", cursor_base_ + walk_.row());
    out += "}\n";
    return Then::end;
  }

 private:
  InstancesWalk walk_;
  std::size_t left_;
  const std::uint64_t cursor_base_;
  bool first_ = true;
};

// The elements of "services", in batches. Services may change between batches.
class ServicesBody : public HttpBody {
 public:
  explicit ServicesBody(const ServiceIndex& services) : services_(services) {}
  Then read(std::string& out) override {
    for (auto at = services_.all().upper_bound(last_); at != services_.all().end(); ++at) {
      if (out.size() >= service_piece_bytes) return Then::more;
      out += last_.empty() ? "\n" : ",\n";
      out += fmt::format(R"({{"name": "{}", "instances": {}, "up": {}}})", at->first,
                         at->second.instances, at->second.instances_up);
      last_ = at->first;
    }
    out += "\n]}\n";
    return Then::end;
  }

 private:
  const ServiceIndex& services_;
  std::string last_;
};

// Replaces the characters that Prometheus forbids in label names.
std::string label_of(std::string_view key) {
  std::string label(key);
  for (char& c : label) {
    const bool fits = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
    if (!fits) c = '_';
  }
  return label;
}

// `service` has only a port if the target is the member itself.
std::string target_json(const MemberView& member, const ServiceTag& service) {
  std::string out = "{\"targets\": [\"";
  out += format_endpoint(service.endpoint(member.endpoint.address));
  out += "\"], \"labels\": {\"__meta_starling_name\": ";
  append_json(out, member.name);
  out += fmt::format(R"(, "__meta_starling_status": "{}")", to_text(member.status));
  if (!service.name.empty()) {
    out += fmt::format(R"(, "__meta_starling_service": "{}", "__meta_starling_service_id": "{}")",
                       service.name, service.instance_id());
  }
  std::map<std::string, std::string> labels;  // two keys may become one label
  for (const auto& [key, value] : decode_tags(member.tags)) labels["tag_" + label_of(key)] = value;
  for (const auto& [key, value] : service.meta) labels["service_meta_" + label_of(key)] = value;
  if (!service.tags.empty())
    labels["service_tags"] = fmt::format(",{},", fmt::join(service.tags, ","));
  for (const auto& [label, value] : labels) {
    out += ", \"__meta_starling_" + label + "\": ";
    append_json(out, value);
  }
  return out + "}}";
}

// The http_sd_configs format: an array with one element per target. A sample consists of the
// members with the smallest name hashes, so every agent returns the same ones.
class TargetsBody : public HttpBody {
 public:
  using OnTarget = std::function<void(const MemberView& member, const ServiceTag& service)>;
  using Batch = std::function<bool(const OnTarget&)>;  // returns false after the last batch

  TargetsBody(Batch batch, std::size_t sample) : batch_(std::move(batch)), sample_(sample) {}
  Then read(std::string& out) override {
    const bool more = batch_([&](const MemberView& member, const ServiceTag& service) {
      if (member.status == MemberStatus::left || service.port == 0) return;
      if (sample_ == 0) return append(out, target_json(member, service));
      const std::uint64_t rank = to_number(hash_name(std::string(member.name) + service.id));
      if (smallest_.size() == sample_ && rank >= smallest_.front().first) return;
      smallest_.emplace_back(rank, target_json(member, service));
      std::ranges::push_heap(smallest_);
      if (smallest_.size() <= sample_) return;
      std::ranges::pop_heap(smallest_);
      smallest_.pop_back();
    });
    if (more) return Then::more;
    for (const auto& [rank, target] : smallest_) append(out, target);
    out += first_ ? "[]\n" : "\n]\n";
    return Then::end;
  }

 private:
  void append(std::string& out, const std::string& target) {
    out += std::exchange(first_, false) ? "[\n" : ",\n";
    out += target;
  }

  const Batch batch_;
  const std::size_t sample_;                                     // 0: all
  std::vector<std::pair<std::uint64_t, std::string>> smallest_;  // a max-heap
  bool first_ = true;
};

}  // namespace

HttpHandler ServicePages::guarded(HttpHandler handler) const {
  return [this, handler = std::move(handler)](const HttpRequest& request, HttpDone done) {
    const node::ViewStatus view = view_();
    if (!view.incomplete.empty()) return done(http_busy(view.incomplete));
    handler(request, [stale = view.stale, done = std::move(done)](HttpResponse response) {
      if (stale) response.headers.emplace_back("Starling-Stale", "true");
      done(std::move(response));
    });
  };
}

void ServicePages::add_to(HttpRoutes& routes) {
  routes.serve("GET /v1/services",
               guarded([this](const HttpRequest&, const HttpDone& done) { services(done); }));
  routes.serve("GET /v1/services/NAME",
               guarded([this](const HttpRequest& request, const HttpDone& done) {
                 instances(request, done);
               }));
  routes.serve("GET /v1/sd/prometheus",
               guarded([this](const HttpRequest& request, const HttpDone& done) {
                 targets(request, done);
               }));
}

void ServicePages::services(const HttpDone& done) const {
  done({.body = fmt::format(R"({{"stale": {}, "services": [)", view_().stale),
        .rest = std::make_unique<ServicesBody>(services_)});
}

void ServicePages::instances(const HttpRequest& request, const HttpDone& done) const {
  const std::string name = to_lower(request.name);
  if (services_.find(name) == nullptr)
    return done(http_error(404, "no member offers this service"));
  const std::uint64_t limit =
      std::max<std::uint64_t>(1, request.number("limit", page_instances_max, page_instances_max));
  const auto row = static_cast<RowSet::Row>(request.number("from", 0, UINT32_MAX));
  done({.body = fmt::format(R"({{"stale": {}, "instances": [)", view_().stale),
        .rest = std::make_unique<InstancesBody>(InstancesWalk(services_, name, row), limit,
                                                request.cursor_base)});
}

void ServicePages::targets(const HttpRequest& request, const HttpDone& done) const {
  auto cursor = MemberCursor::from(request, members_);
  if (!cursor) return done(http_error(400, cursor.error()));
  const std::string service = to_lower(request.argument("service"));
  const auto port = static_cast<std::uint16_t>(request.number("port", 0, UINT16_MAX));
  if (service.empty() == (port == 0)) {
    return done(http_error(400, "exactly one of service=NAME and port=NUMBER is required"));
  }
  TargetsBody::Batch batch;
  if (service.empty()) {
    batch = [members = std::make_shared<MemberCursor>(std::move(*cursor)),
             port](const TargetsBody::OnTarget& on_target) {
      return members->visit_batch([&](const MemberView& member) {
        on_target(member, {.name = {}, .port = port});
        return true;
      });
    };
  } else {
    batch = [members = std::make_shared<MemberCursor>(std::move(*cursor)),
             walk = std::make_shared<InstancesWalk>(services_, service, 0)](
                const TargetsBody::OnTarget& on_target) {
      return walk->visit_batch([&](const ServiceIndex::Instance& instance) {
        if (members->accepts(instance.member)) on_target(instance.member, instance.tag);
        return true;
      });
    };
  }
  const std::size_t sample =
      std::min<std::uint64_t>(sample_max, request.number("sample", 0, UINT32_MAX));
  done({.rest = std::make_unique<TargetsBody>(std::move(batch), sample)});
}

}  // namespace starling::agent
