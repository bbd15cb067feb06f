// File: the move-only owner of one file descriptor, which the destructor closes. Not thread-safe.
#pragma once

#include <unistd.h>

#include <utility>

namespace starling::io {

class File {
 public:
  // Creates a File with no descriptor.
  File() = default;
  // Takes ownership of `descriptor`. Pass -1, the result of a failed system call, for none.
  explicit File(int descriptor) : descriptor_(descriptor) {}
  ~File() { close(); }
  // Moving leaves `other` without a descriptor. Assignment first closes the current one.
  File(File&& other) noexcept : descriptor_(std::exchange(other.descriptor_, -1)) {}
  File& operator=(File&& other) noexcept {
    if (this == &other) return *this;
    close();
    descriptor_ = std::exchange(other.descriptor_, -1);
    return *this;
  }

  // Returns true if this object holds a descriptor.
  bool open() const { return descriptor_ >= 0; }
  // Returns the descriptor, which this object still owns, or -1 if there is none.
  int descriptor() const { return descriptor_; }
  // Returns the descriptor, or -1, and gives up ownership. The caller must close it.
  int release() { return std::exchange(descriptor_, -1); }
  // Closes the descriptor, if any. Errors from ::close() are ignored.
  void close() {
    if (descriptor_ >= 0) ::close(descriptor_);
    descriptor_ = -1;
  }

 private:
  int descriptor_ = -1;
};

}  // namespace starling::io
