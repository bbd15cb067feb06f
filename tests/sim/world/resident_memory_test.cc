// Bounds the physical memory of an engine with its member::Member and simulated machine.
#include <gtest/gtest.h>
#include <malloc.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <deque>
#include <fstream>

#include "node/member/mirror/tag_text.h"
#include "sim/world/member_host.h"

// Defined by the runtime of every sanitizer.
extern "C" [[gnu::weak]] void __sanitizer_print_stack_trace();

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

long anonymous_kib() {
  long mapped = 0, resident = 0, from_files = 0;
  std::ifstream("/proc/self/statm") >> mapped >> resident >> from_files;
  return (resident - from_files) * 4;
}

void use_small_capacity(NodeId, EngineOptions& options) {
  CapacityOptions& capacity = options.capacity;
  capacity.members_max = capacity.logs_max = capacity.heartbeat_targets_max = 64;
  capacity.event_ring_bytes = capacity.log_ring_bytes = 16u << 10;
  capacity.log_store_bytes = 256u << 10;
  options.meta = *member::metadata_of({{"detect", "1s"}}, 5);
}

TEST(ResidentMemory, EncryptedMemberOfSmallClusterStaysWithinBudget) {
  if (sysconf(_SC_PAGESIZE) != 4096 || &__sanitizer_print_stack_trace != nullptr ||
      prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0) != 0) {
    GTEST_SKIP() << "requires 4 KiB pages and no sanitizer or emulator";
  }
  // Meson sets MALLOC_PERTURB_, with which malloc() touches every byte that it allocates.
  mallopt(M_PERTURB, 0);
  constexpr std::uint16_t nodes = 64, cluster_size = 4;
  WorldOptions options{.seed = 1, .nodes = nodes, .encrypted = true, .checked = false};
  options.compress = true;
  options.adjust_engine = use_small_capacity;
  World world(options);
  const long before = anonymous_kib();
  std::deque<MemberHost> hosts;
  for (std::uint16_t i = 0; i < nodes; ++i)
    hosts.emplace_back(world, NodeId{i}, world.engine_options(NodeId{i}));
  EXPECT_LE((anonymous_kib() - before) / nodes, 165) << "KiB after construction";

  for (std::uint16_t i = 0; i < nodes; ++i) {
    if (i % cluster_size == 0) continue;
    const std::string seed = name_of(static_cast<NodeId>(i - i % cluster_size));
    hosts[i].member().start_joins(
        {.retry_join = {seed}, .retry_interval = 1s, .auto_rejoin = false, .seed = i});
  }
  world.run_until(world.now() + 40s);
  for (const MemberHost& host : hosts) ASSERT_EQ(host.mirror.living(), cluster_size);
  EXPECT_LE((anonymous_kib() - before) / nodes, 240) << "KiB after joins and anti-entropy";
}

}  // namespace
}  // namespace starling::sim
