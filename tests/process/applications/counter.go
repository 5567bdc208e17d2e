// counter ADDRESS...: go-redis finds the primary through these Sentinels. For each line of input it runs INCR
// until that succeeds, and prints the reply.
package main

import (
	"bufio"
	"fmt"
	"os"
	"time"

	"gopkg.in/redis.v5"
)

func main() {
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "bulkhead", SentinelAddrs: os.Args[1:], ReadTimeout: time.Minute})
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		n, err := client.Incr("n").Result()
		for deadline := time.Now().Add(time.Minute); err != nil && time.Now().Before(deadline); {
			time.Sleep(20 * time.Millisecond)
			n, err = client.Incr("n").Result()
		}
		if err != nil {
			panic(err)
		}
		fmt.Println(n)
	}
}
