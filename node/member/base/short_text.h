// ShortText: a string for temporary messages, which uses the heap only above inline_bytes_max.
#pragma once

#include <array>
#include <string>
#include <string_view>

namespace starling::member {

class ShortText {
 public:
  static constexpr std::size_t inline_bytes_max = 2'048;

  ShortText& operator+=(std::string_view more) {
    if (size_ + more.size() <= inline_bytes_max) {
      more.copy(inline_.data() + size_, more.size());
    } else {
      if (heap_.empty()) heap_.assign(inline_.data(), size_);
      heap_ += more;
    }
    size_ += more.size();
    return *this;
  }
  ShortText& operator+=(char letter) { return *this += std::string_view(&letter, 1); }
  // The view is valid until the text changes or moves.
  operator std::string_view() const {
    return {heap_.empty() ? inline_.data() : heap_.data(), size_};
  }

 private:
  std::array<char, inline_bytes_max> inline_{};
  std::string heap_;
  std::size_t size_ = 0;
};

}  // namespace starling::member
