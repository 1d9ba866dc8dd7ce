// Prints a year of start times for each line of input, computed as kube-controller-manager does.
package main

import (
	"bufio"
	"fmt"
	"os"
	"time"

	"github.com/robfig/cron"
)

func main() {
	start := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	end := start.AddDate(1, 0, 0)
	out := bufio.NewWriter(os.Stdout)
	defer out.Flush()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		schedule, err := cron.ParseStandard(lines.Text())
		if err != nil {
			panic(err)
		}
		for at := schedule.Next(start); at.Before(end); at = schedule.Next(at) {
			fmt.Fprint(out, at.UnixMilli(), " ")
		}
		fmt.Fprintln(out)
	}
}
