// Counts heap allocations, so that tests can check that a code path makes none.
//
// Linking this library replaces the global operator new. The count is per thread, so other threads
// do not affect it.
#pragma once

#include <cstddef>

namespace starling::test {

// Counts the allocations of this thread since its construction:
//   AllocationCounter allocations; decode(...); EXPECT_EQ(allocations.count(), 0u);
class AllocationCounter {
 public:
  AllocationCounter();
  std::size_t count() const;

 private:
  std::size_t before_;
};

}  // namespace starling::test
