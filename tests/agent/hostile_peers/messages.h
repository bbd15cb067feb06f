// Builds the messages of a malicious peer from hand-encoded msgpack, valid or not.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "wire/messages.h"
#include "wire/serf_messages.h"

namespace starling::test {

inline std::string text(std::string_view value) {
  std::string out;
  if (value.size() < 32) {
    out += static_cast<char>(0xa0 | value.size());
  } else {
    out += '\xda';
    out += static_cast<char>(value.size() >> 8);
    out += static_cast<char>(value.size());
  }
  return out.append(value);
}
inline std::string number(std::uint8_t code, std::uint64_t value, int bytes) {
  std::string out(1, static_cast<char>(code));
  for (int i = bytes; i-- > 0;) out += static_cast<char>(value >> (8 * i));
  return out;
}
inline std::string u64(std::uint64_t value) {
  return number(0xcf, value, 8);
}
inline std::string i64(std::int64_t value) {
  return number(0xd3, static_cast<std::uint64_t>(value), 8);
}
inline const std::string nil("\xc0"), yes("\xc3"), no("\xc2");

using Fields = std::vector<std::pair<std::string_view, std::string>>;
inline std::string map(const Fields& fields) {
  std::string out(1, static_cast<char>(0x80 | fields.size()));
  for (const auto& [key, value] : fields) out += text(key) + value;
  return out;
}
inline std::string message(MessageType type, const std::string& body) {
  return std::string(1, static_cast<char>(type)) + body;
}
inline std::string serf(SerfType type, const std::string& body) {
  return message(MessageType::user, std::string(1, static_cast<char>(type)) + body);
}

inline const std::string address("\x7f\x00\x00\x02", 4);

inline std::string alive(const std::string& versions, std::string_view name = "x",
                         const std::string& where = address, const std::string& meta = "") {
  return message(MessageType::alive, map({{"Addr", text(where)},
                                          {"Incarnation", u64(1)},
                                          {"Meta", text(meta)},
                                          {"Node", text(name)},
                                          {"Port", u64(7946)},
                                          {"Vsn", versions}}));
}
inline const std::string good_versions = text("\x01\x05\x02\x02\x05\x04");

inline std::string query(const std::string& filters,
                         const std::string& timeout = i64(1'000'000'000)) {
  return serf(SerfType::query, map({{"Addr", text(address)},
                                    {"Filters", filters},
                                    {"Flags", u64(1)},
                                    {"ID", u64(7)},
                                    {"LTime", u64(3)},
                                    {"Name", text("load")},
                                    {"Payload", nil},
                                    {"Port", u64(7946)},
                                    {"RelayFactor", u64(0)},
                                    {"SourceNode", text("x")},
                                    {"Timeout", timeout}}));
}

inline std::string push_pull(const std::string& nodes, const std::string& user_state,
                             const std::string& rest = "") {
  return message(MessageType::push_pull,
                 map({{"Join", no}, {"Nodes", nodes}, {"UserStateLen", user_state}}) + rest);
}
inline std::string state(const std::string& versions, const std::string& status = u64(0)) {
  return map({{"Addr", text(address)},
              {"Incarnation", u64(1)},
              {"Meta", text("")},
              {"Name", text("x")},
              {"Port", u64(7946)},
              {"State", status},
              {"Vsn", versions}});
}
inline std::string compressed(const std::string& body) {
  return message(MessageType::compress, map({{"Algo", u64(0)}, {"Buf", text(body)}}));
}
inline const std::string lzw_of_nothing("\x00\x03\x02", 3);

}  // namespace starling::test
