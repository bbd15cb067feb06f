#include "io/mapped_memory.h"

#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "io/errno_text.h"

namespace starling::io {

std::expected<MappedMemory, std::string> MappedMemory::map(Options options) {
  void* const start = ::mmap(nullptr, options.bytes, PROT_READ | PROT_WRITE,
                             MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (start == MAP_FAILED) {
    const int error = errno;
    return std::unexpected("map " + std::to_string(options.bytes) +
                           " bytes of memory: " + errno_text(error));
  }
  // Only a hint: the mapping also works on a system without huge pages.
  // Where huge pages are the default, the first row of each column would take 2 MiB.
  ::madvise(start, options.bytes, options.huge_pages ? MADV_HUGEPAGE : MADV_NOHUGEPAGE);
  MappedMemory memory;
  memory.data_ = static_cast<std::byte*>(start);
  memory.bytes_ = options.bytes;
  return memory;
}

MappedMemory::MappedMemory(MappedMemory&& other) noexcept
    : data_(std::exchange(other.data_, nullptr)), bytes_(std::exchange(other.bytes_, 0)) {}

MappedMemory& MappedMemory::operator=(MappedMemory&& other) noexcept {
  if (this == &other) return *this;
  unmap();
  data_ = std::exchange(other.data_, nullptr);
  bytes_ = std::exchange(other.bytes_, 0);
  return *this;
}

void MappedMemory::release_pages(MutableBytes part) {
  const auto page = static_cast<std::uintptr_t>(::sysconf(_SC_PAGESIZE));
  const auto start = reinterpret_cast<std::uintptr_t>(part.data());
  const std::uintptr_t first = (start + page - 1) / page * page;
  const std::uintptr_t end = (start + part.size()) / page * page;
  if (first >= end) return;
  // A failure only leaves the pages resident.
  ::madvise(part.data() + (first - start), end - first, MADV_DONTNEED);
}

void MappedMemory::unmap() {
  if (data_ != nullptr) ::munmap(data_, bytes_);
}

}  // namespace starling::io
