// Measures the cost of ordered events against a baseline from the same run: the bare storage, or
// unordered delivery.
//
//   order_bench [--part file|etcd|holdback|tokens|cluster] [--seconds 1] [--rounds 5]
//               [--publishers 64]
//
//   file, etcd   throughput and latency of a sequencer with that journal
//   holdback     CPU time per event in the hold-back queue
//   tokens       CPU time to create and verify the proof that an event was sequenced
//   cluster      delivery latency among eight members at 1,000 events/s
//
// Files are created in the temporary directory, so TMPDIR selects the disk. See README.md.
#include "bench/order_bench.h"

#include <array>
#include <cstdio>
#include <cstdlib>
#include <string_view>

namespace starling::bench {
namespace {

struct Part {
  std::string_view name;
  void (*run)(const OrderBenchOptions& options);
};
constexpr std::array parts{Part{"file", bench_file_journal}, Part{"etcd", bench_etcd_journal},
                           Part{"holdback", bench_holdback}, Part{"tokens", bench_tokens},
                           Part{"cluster", bench_ordered_cluster}};

int run_parts(int count, char** values) {
  OrderBenchOptions options;
  std::string_view selected;
  for (int i = 1; i + 1 < count; i += 2) {
    const std::string_view name = values[i];
    if (name == "--part") selected = values[i + 1];
    if (name == "--seconds") options.seconds = std::atof(values[i + 1]);
    if (name == "--rounds") options.rounds = std::atoi(values[i + 1]);
    if (name == "--publishers") {
      options.publishers = static_cast<std::size_t>(std::atol(values[i + 1]));
    }
  }
  CHECK(options.seconds > 0 && options.rounds >= 1);
  CHECK(options.publishers >= 1 && options.publishers <= 1'000);
  bool any = false;
  for (const Part& part : parts) {
    if (!selected.empty() && part.name != selected) continue;
    part.run(options);
    std::fflush(stdout);
    any = true;
  }
  if (!any)
    std::fprintf(stderr,
                 "order_bench: unknown part; expected file, etcd, holdback, tokens or cluster\n");
  return any ? 0 : 2;
}

}  // namespace
}  // namespace starling::bench

int main(int count, char** values) {
  return starling::bench::run_parts(count, values);
}
