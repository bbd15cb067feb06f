// InlineText: a string for temporary messages, which uses the heap only above inline_bytes_max.
#pragma once

#include <array>
#include <string>
#include <string_view>

namespace starling::member {

template <std::size_t InlineBytes>
class InlineText {
 public:
  static constexpr std::size_t inline_bytes_max = InlineBytes;

  InlineText& operator+=(std::string_view more) {
    if (size_ + more.size() <= inline_bytes_max) {
      more.copy(inline_.data() + size_, more.size());
    } else {
      if (heap_.empty()) heap_.assign(inline_.data(), size_);
      heap_ += more;
    }
    size_ += more.size();
    return *this;
  }
  InlineText& operator+=(char letter) { return *this += std::string_view(&letter, 1); }
  // The view is valid until the text changes or moves.
  operator std::string_view() const {
    return {heap_.empty() ? inline_.data() : heap_.data(), size_};
  }

 private:
  std::array<char, inline_bytes_max> inline_{};
  std::string heap_;
  std::size_t size_ = 0;
};

using ShortText = InlineText<2'048>;
// Holds a signed event of 16 KiB. The delivery of a larger one allocates in any case.
using PayloadText = InlineText<17u << 10>;

}  // namespace starling::member
