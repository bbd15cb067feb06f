// Benchmarks the agent's member mirror and `members` requests, with 10,000 to a million members.
//
// Items:
// - members_apply_N: an event that changes one row of the mirror.
// - members_list_N, members_filtered_N: one member of a response through an RpcSession, whose
//   client reads 64 KiB at a time. The filter has expressions for the name, the status and a tag,
//   and all of them match.
// - members_http_N: one line of the response to GET /v1/members.
//
// Counters:
// - `row_bytes`: heap bytes per member in the mirror, including names and index.
// - `buffered_bytes`: the most output that a session buffered for its client.
#include <malloc.h>

#include <memory>
#include <optional>

#include "agent/http/member_pages.h"
#include "agent/rpc/session.h"
#include "bench/counters.h"
#include "bench/samples.h"
#include "tests/agent/small_backend.h"
#include "wire/base/check.h"

namespace starling::bench {
namespace {

using agent::RpcSession;

constexpr std::size_t piece_bytes = 64 * 1024;

events::Member joined(std::string_view name, MemberStatus status) {
  using namespace std::string_view_literals;
  events::Member event;
  event.name = name;
  event.status = status;
  event.change = MemberEventKind::join;
  event.endpoint = {IpAddress::v4(10, 0, 0, 1), 7946};
  event.meta = as_bytes(
      "\xff\x82\xa4role\xa7gateway\xa2"sv
      "dc\xa4"sv
      "east"sv);
  return event;
}

std::size_t heap_bytes() {
  const struct mallinfo2 info = mallinfo2();
  return info.uordblks + info.hblkhd;
}

struct FilledBackend : agent::FakeBackend {
  explicit FilledBackend(std::uint32_t members) {
    for (std::uint32_t number = 0; number < members; ++number) {
      mirror.apply(joined(Sample(number).name(), MemberStatus::alive));
    }
  }
};

void members_apply(benchmark::State& state, std::uint32_t members) {
  const std::size_t before = heap_bytes();
  FilledBackend backend(members);
  state.counters["row_bytes"] = static_cast<double>(heap_bytes() - before) / members;
  constexpr std::size_t batch = 1024;
  std::vector<std::string> names;
  for (const std::uint32_t number : shuffled(members)) {
    if (names.size() < 64 * batch) names.emplace_back(Sample(number).name());
  }
  std::size_t at = 0;
  bool failed = false;
  Meter meter(state, batch);
  for (auto _ : state) {
    for (std::size_t i = 0; i < batch; ++i, at = (at + 1) % names.size()) {
      if (at == 0) failed = !failed;
      backend.mirror.apply(joined(names[at], failed ? MemberStatus::failed : MemberStatus::alive));
    }
  }
}

// Sends `request` and reads the response in chunks. Returns the peak size of the output buffer.
std::size_t take_list(RpcSession& session, const std::string& request) {
  session.receive(request);
  std::size_t peak = 0;
  while (!session.output().empty()) {
    peak = std::max(peak, session.output().size());
    benchmark::DoNotOptimize(session.output().data());
    session.sent(std::min(piece_bytes, session.output().size()));
  }
  CHECK(!session.busy());
  return peak;
}

void members_request(benchmark::State& state, std::uint32_t members, const std::string& request) {
  FilledBackend backend(members);
  const agent::RpcAccess access;
  const auto session = std::make_shared<RpcSession>(backend, access, "client", [] {});
  std::string greeting;
  append(greeting, agent::RequestHeader{.command = "handshake", .sequence = 1});
  append(greeting, agent::HandshakeRequest{.version = 1});
  take_list(*session, greeting);
  std::size_t peak = 0;
  Meter meter(state, members);
  for (auto _ : state) peak = std::max(peak, take_list(*session, request));
  state.counters["buffered_bytes"] = static_cast<double>(peak);
}

void members_list(benchmark::State& state, std::uint32_t members) {
  std::string request;
  append(request, agent::RequestHeader{.command = "members", .sequence = 2});
  members_request(state, members, request);
}

void members_filtered(benchmark::State& state, std::uint32_t members) {
  std::string request;
  append(request, agent::RequestHeader{.command = "members-filtered", .sequence = 2});
  append(request, agent::MembersFilteredRequest{
                      .name = ".*", .status = "alive", .tags = {{"role", "gate.*"}}});
  members_request(state, members, request);
}

// Reads the whole list over HTTP, one member per line.
void members_http(benchmark::State& state, std::uint32_t members) {
  FilledBackend backend(members);
  agent::MemberPages pages(backend);
  agent::HttpRoutes routes;
  pages.add_to(routes);
  agent::HttpRequest request;
  request.accept = "application/x-ndjson";
  std::size_t peak = 0;
  Meter meter(state, members);
  for (auto _ : state) {
    std::unique_ptr<agent::HttpBody> list;
    routes.find("GET", "/v1/members").route->handler(request, [&](agent::HttpResponse answer) {
      list = std::move(answer.rest);
    });
    for (auto then = agent::HttpBody::Then::more; then != agent::HttpBody::Then::end;) {
      std::string piece;
      then = list->read(piece);
      peak = std::max(peak, piece.size());
      benchmark::DoNotOptimize(piece.data());
    }
  }
  state.counters["buffered_bytes"] = static_cast<double>(peak);
}

[[maybe_unused]] const bool registered = [] {
  for (const std::uint32_t members : {10'000U, 100'000U, 1'000'000U}) {
    const auto add = [&](const std::string& name, auto run) {
      benchmark::RegisterBenchmark((name + "_" + std::to_string(members)).c_str(),
                                   [=](benchmark::State& state) { run(state, members); })
          ->Unit(benchmark::kMillisecond);
    };
    add("members_apply", members_apply);
    add("members_list", members_list);
    add("members_filtered", members_filtered);
    add("members_http", members_http);
  }
  return true;
}();

}  // namespace
}  // namespace starling::bench
