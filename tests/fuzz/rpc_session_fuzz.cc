// Fuzzes RpcSession with client input. The final state and the responses must not depend on chunk
// boundaries, and the output must consist of complete msgpack values. The first byte selects the
// chunk sizes, the second whether a token is required. Events are published halfway through the
// input, so that streams have records to send and there is a query to respond to.
#include <memory>
#include <string>

#include "agent/api/rpc/session.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/instant_backend.h"

namespace starling {
namespace {

using agent::RpcSession;

struct SessionResult {
  std::string responses;
  bool closing = false;
  bool operator==(const SessionResult&) const = default;
};

// Publishes one event of each kind. Logs nothing, because log records contain the wall-clock time.
void publish_all(RpcSession& session) {
  agent::HandlerEvent event;
  event.kind = agent::HandlerEvent::Kind::user;
  event.name = "deploy";
  event.payload = "v1";
  session.publish(event, true);
  event.kind = agent::HandlerEvent::Kind::query;
  event.query = 7;
  event.deadline = Instant::max();
  session.publish(event, false);
  event.kind = agent::HandlerEvent::Kind::member;
  session.publish(event, false);
}

// Runs the session until it is idle. On a busy machine its time slice can expire immediately.
void run_until_idle(RpcSession& session) {
  while (session.unfinished()) session.continue_work();
}

SessionResult run_session(Bytes input, bool with_token, std::uint8_t chunk_seed, bool whole) {
  agent::InstantBackend backend;
  const agent::RpcAccess access{
      .tokens = {.admin = with_token ? "t" : "", .reader = with_token ? "r" : ""}};
  const auto session = std::make_shared<RpcSession>(backend, access, "peer", [] {});
  fuzz::ChunkSizes sizes(chunk_seed);
  SessionResult outcome;
  std::size_t until_events = input.size() / 2;
  while (!input.empty() && !session->closing()) {
    const std::size_t left = until_events > 0 ? until_events : input.size();
    const std::size_t count = whole ? left : std::min(sizes.next(), left);
    session->receive(as_text(input.first(count)));
    run_until_idle(*session);
    input = input.subspan(count);
    const std::string output(session->output());
    session->sent(output.size());
    run_until_idle(*session);
    outcome.responses += output;
    if (until_events == 0) continue;
    until_events -= count;
    if (until_events > 0 || session->closing()) continue;
    publish_all(*session);
    outcome.responses += session->output();
    session->sent(session->output().size());
  }
  outcome.closing = session->closing();
  return outcome;
}

void check_rpc_session(Bytes input) {
  const std::uint8_t chunk_seed = fuzz::take_byte(input);
  const bool with_token = (fuzz::take_byte(input) & 1) != 0;
  const SessionResult whole = run_session(input, with_token, chunk_seed, true);
  const SessionResult pieces = run_session(input, with_token, chunk_seed, false);
  CHECK(whole.closing == pieces.closing);
  // `monitor` records contain timestamps, so output that includes them is not compared.
  if (whole.responses.find("\xa3Log") == std::string::npos)
    CHECK(whole.responses == pieces.responses);
  Bytes left = as_bytes(whole.responses);
  while (!left.empty()) {
    ValueScanner scanner;
    const auto taken = scanner.scan(left);
    CHECK(taken && scanner.complete());
    left = left.subspan(*taken);
  }
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(rpc_session, starling::check_rpc_session)
