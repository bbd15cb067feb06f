// A client for etcd's HTTP/JSON gateway.
//
// Fails over to the next server after an error. Uses plain HTTP, so etcd must be on a protected
// network. Calls block; only interrupt() may be called from other threads.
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
// Returns an empty vector for invalid input.
std::vector<std::byte> from_base64(std::string_view text);

// These return the value of a JSON object's field. etcd encodes 64-bit numbers as strings and omits
// zero values, so an absent field yields "" or 0.
std::string_view text_at(const nlohmann::json& object, const char* name);
std::uint64_t number_at(const nlohmann::json& object, const char* name);
// Returns a JSON null if the field is absent.
const nlohmann::json& member_at(const nlohmann::json& object, const char* name);

class EtcdClient {
 public:
  struct Error {
    // etcd's error code, or 0 if no server responded; the request may then have been applied.
    int code = 0;
    std::string text;
  };
  static constexpr int not_found = 5;
  static constexpr int resource_exhausted = 8;  // out of space, or request too large

  // Servers as "http://HOST:PORT".
  explicit EtcdClient(std::vector<std::string> servers);
  ~EtcdClient();
  EtcdClient(const EtcdClient&) = delete;
  EtcdClient& operator=(const EtcdClient&) = delete;

  // Sends one request with a timeout. After an error, the next call uses the next server.
  std::expected<nlohmann::json, Error> call(std::string_view path, const nlohmann::json& request,
                                            Duration at_most = std::chrono::seconds(2));
  // Aborts the current call and all later ones. Thread-safe.
  void interrupt() { interrupted_.store(true, std::memory_order_relaxed); }
  bool interrupted() const { return interrupted_.load(std::memory_order_relaxed); }
  void resume() { interrupted_.store(false, std::memory_order_relaxed); }

 private:
  struct Handle;
  std::vector<std::string> servers_;
  std::size_t server_ = 0;
  std::unique_ptr<Handle> handle_;
  std::atomic<bool> interrupted_ = false;  // relaxed: it publishes no other data
};

}  // namespace starling::order
