#include "sim/world/process.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <vector>

#include "wire/base/check.h"

namespace starling::sim {

Process::Process(const EngineOptions& options, Instant start, Workspace* workspace) {
  CHECK(!validate(options).has_value());
  const std::size_t bytes = Engine::footprint(options);
  // Most pages stay untouched. Reserving them would make fork() fail for a large cluster.
  const int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE;
  void* const pages = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, flags, -1, 0);
  CHECK(pages != MAP_FAILED);
  // A transparent huge page would commit 2 MiB for the first byte touched.
  madvise(pages, bytes, MADV_NOHUGEPAGE);
  memory_ = {static_cast<std::byte*>(pages), Unmap{bytes}};
  std::expected<Engine, std::string> engine =
      Engine::create(options, {memory_.get(), bytes}, start, workspace);
  CHECK(engine.has_value());
  engine_.emplace(std::move(*engine));
}

std::size_t Process::resident_bytes() const {
  const auto page_bytes = static_cast<std::size_t>(sysconf(_SC_PAGESIZE));
  const std::size_t bytes = memory_.get_deleter().bytes;
  std::vector<unsigned char> pages((bytes + page_bytes - 1) / page_bytes);
  CHECK(mincore(memory_.get(), bytes, pages.data()) == 0);
  const auto resident = std::ranges::count_if(pages, [](unsigned char page) { return page & 1; });
  return static_cast<std::size_t>(resident) * page_bytes;
}

void Process::release_idle_memory(Shard& shard) {
  for (MutableBytes idle; !(idle = shard.take_idle_memory()).empty();) {
    const auto page_bytes = static_cast<std::size_t>(sysconf(_SC_PAGESIZE));
    void* first = idle.data();
    std::size_t bytes = idle.size();
    if (std::align(page_bytes, page_bytes, first, bytes) == nullptr) continue;
    CHECK(madvise(first, bytes - bytes % page_bytes, MADV_DONTNEED) == 0);
  }
}

void Process::Unmap::operator()(std::byte* memory) const {
  munmap(memory, bytes);
}

}  // namespace starling::sim
