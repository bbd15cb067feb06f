// A breakdown of an engine's memory by purpose, for startup messages and capacity planning.
//
// Reserved bytes are address space within the block of Engine::footprint() bytes. Untouched pages
// use no physical memory, and memory that scales with members_max is touched only when a member
// needs it.
#pragma once

#include <array>
#include <string_view>

#include "core/api/options.h"

namespace starling {

// The memory for one purpose. `name` is a static string.
struct MemoryPart {
  std::string_view name;
  std::size_t reserved_bytes = 0;
  // Bytes touched per live member, assuming a 16-byte name and metadata shared with many members.
  // Less than one byte per member counts as 0.
  std::size_t member_bytes = 0;
};

// All parts of an engine's memory.
struct MemoryBudget {
  // The first `row_parts` parts are per-member storage, reserved for members_max members.
  static constexpr std::size_t row_parts = 7;
  std::array<MemoryPart, row_parts + 3> parts;

  // Returns the bytes reserved by all parts.
  std::size_t reserved_bytes() const;
  // Returns the bytes reserved by the per-member parts.
  std::size_t row_bytes_reserved() const;
  // Returns the bytes touched per live member, over all parts.
  std::size_t member_bytes() const;
};

// Returns the breakdown for `options`, which must be valid. The parts add up to
// Engine::footprint(options). A pure function; any thread.
MemoryBudget budget_of(const EngineOptions& options);

}  // namespace starling
