// Fuzzes the direct messages and the event payload of `starling bench`. A decoded message must
// survive re-encoding, and its values must be safe for the code that uses them.
#include "agent/bench/messages.h"
#include "agent/bench/result.h"
#include "agent/bench/tally.h"
#include "tests/fuzz/fuzz.h"

namespace starling::agent {
namespace {

void check_bench_call(const BenchCall& call) {
  const std::string encoded = encode_bench_call(call);
  CHECK(encode_bench_call(decode_bench_call(as_bytes(encoded)).value()) == encoded);
  if (call.operation != BenchOperation::start) return;
  const BenchSchedule schedule({.load = call.load, .offset = Duration(call.offset_ns)});
  CHECK(schedule.due_by(schedule.deadline()) == call.load.events);
  CHECK(schedule.header(schedule.events() - 1).tail);
}

void check_bench_reply(const BenchReply& reply) {
  const std::string encoded = encode_bench_reply(reply);
  CHECK(encode_bench_reply(decode_bench_reply(as_bytes(encoded)).value()) == encoded);
  const BenchResult result =
      evaluate({.load = {0, 1, 1, 64}, .before = {{}}, .after = {reply.report}});
  CHECK(result.total.latency.p50 <= result.total.latency.max);
}

// Treats the input as a sequence of payloads.
void check_bench_payloads(Bytes input) {
  BenchTally tally;
  tally.open(0, {}, std::array<std::uint64_t, 1>{});
  std::uint64_t in_run = 0;
  for (; const auto header = BenchHeader::read(input); input = input.subspan(BenchHeader::bytes)) {
    in_run += header->run == 0 && header->sender == 0;
    tally.take({}, {.payload = input});
  }
  const BenchReport report = tally.report();
  CHECK(report.received + report.duplicates == in_run && report.reordered <= report.received);
}

void check_bench_messages(Bytes input) {
  if (const auto call = decode_bench_call(input)) check_bench_call(*call);
  if (const auto reply = decode_bench_reply(input)) check_bench_reply(*reply);
  check_bench_payloads(input);
}

}  // namespace
}  // namespace starling::agent

FUZZ_TARGET(bench_messages, starling::agent::check_bench_messages)
