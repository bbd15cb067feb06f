// EtcdClient: requests to a cluster of etcd servers, through their HTTP door that speaks JSON.
//
// Any server will do: when one does not answer, the next is asked. Plain HTTP; etcd belongs on a
// protected network. Blocks its thread; only interrupt() is for others.
#pragma once

#include <atomic>
#include <expected>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json.hpp>

#include "core/base/time.h"
#include "wire/base/types.h"

namespace starling::order {

// Keys and values are base64 in etcd's JSON.
std::string to_base64(Bytes bytes);
std::string to_base64(std::string_view text);
// Empty for what is none.
std::vector<std::byte> from_base64(std::string_view text);

// A member of a JSON object, as text. etcd writes 64-bit numbers as text, and leaves out zeros.
std::string_view text_at(const nlohmann::json& object, const char* name);
std::uint64_t number_at(const nlohmann::json& object, const char* name);
// null where there is none.
const nlohmann::json& member_at(const nlohmann::json& object, const char* name);

class EtcdClient {
 public:
  struct Error {
    // What etcd's own code says, or 0 when no server has answered: then it may have been done.
    int code = 0;
    std::string text;
  };
  static constexpr int not_found = 5;
  static constexpr int resource_exhausted = 8;  // no room, or too large

  // Servers as "http://HOST:PORT".
  explicit EtcdClient(std::vector<std::string> servers);
  ~EtcdClient();
  EtcdClient(const EtcdClient&) = delete;
  EtcdClient& operator=(const EtcdClient&) = delete;

  // Asks one server, for at most so long; after an error the next call asks the next one.
  std::expected<nlohmann::json, Error> call(std::string_view path, const nlohmann::json& request,
                                            Duration at_most = std::chrono::seconds(2));
  // Ends the call under way, and all that follow. Any thread.
  void interrupt() { interrupted_.store(true, std::memory_order_relaxed); }
  bool interrupted() const { return interrupted_.load(std::memory_order_relaxed); }
  void resume() { interrupted_.store(false, std::memory_order_relaxed); }

 private:
  struct Handle;
  std::vector<std::string> servers_;
  std::size_t server_ = 0;
  std::unique_ptr<Handle> handle_;
  std::atomic<bool> interrupted_ = false;  // nothing is published by it
};

}  // namespace starling::order
